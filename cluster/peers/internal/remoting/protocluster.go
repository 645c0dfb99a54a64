package remoting

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	proto "github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"

	"rollcall/cluster/topology"
)

// protoCluster is protoactor's cluster, with its own gossip disabled. Only its member list is kept up to date.
//
// Its Shutdown is never called: that would close the node's actor system, sleep for two seconds, and panic on a second
// call. close stops the individual parts instead.
type protoCluster struct {
	cluster *proto.Cluster
	started chan struct{} // closed when StartMember has returned, which it does after sleeping for a second
	joins   map[string]uint64
	count   uint64
}

// asleep is an interval so long that protoactor's gossip practically never runs. An interval of 0 would crash it.
const asleep = 24 * time.Hour

// provider is a ClusterProvider that only passes the started cluster to startProtoCluster. update maintains the
// members.
type provider struct {
	ready chan *proto.Cluster
}

var _ proto.ClusterProvider = provider{}

// StartMember is called once protoactor's remote is up.
func (p provider) StartMember(c *proto.Cluster) error {
	p.ready <- c
	return nil
}

// StartClient always fails, because protoactor cannot shut a client down.
func (provider) StartClient(*proto.Cluster) error {
	return errors.New("peers: a node is always a member")
}

func (provider) Shutdown(bool) error { return nil }

// startProtoCluster starts protoactor's remote and cluster. It converts their panics, which is how they fail, to
// errors.
func startProtoCluster(system *actor.ActorSystem, name string, rc *remote.Config) (*protoCluster, error) {
	nobody := actor.PropsFromFunc(func(actor.Context) {})
	config := proto.Configure(name, provider{make(chan *proto.Cluster, 1)}, lookup{}, rc,
		proto.WithKinds(&proto.Kind{Kind: "user", Props: nobody}, &proto.Kind{Kind: "tenant", Props: nobody}),
		proto.WithHeartbeatExpiration(asleep))
	config.GossipInterval = asleep
	s := &protoCluster{started: make(chan struct{}), joins: map[string]uint64{}}
	ready := config.ClusterProvider.(provider).ready
	failed := make(chan error, 1)
	go func() {
		defer close(s.started)
		defer func() {
			if r := recover(); r != nil {
				failed <- fmt.Errorf("peers: open the data port %s: %v", rc.Address(), r)
			}
		}()
		proto.New(system, config).StartMember()
	}()
	select {
	case s.cluster = <-ready:
		return s, nil
	case err := <-failed:
		<-s.started
		return nil, err
	}
}

// update passes the member list to protoactor. protoactor permanently blocks an id that has left, so each id includes a
// number that changes when the member rejoins.
func (s *protoCluster) update(list []topology.Member) {
	all := make(proto.Members, 0, len(list))
	joins := make(map[string]uint64, len(list))
	for i := range list {
		m := &list[i]
		name := m.Name()
		n, known := s.joins[name]
		if !known {
			s.count++
			n = s.count
		}
		joins[name] = n
		host, port, err := hostPort(m.Addr)
		if err != nil {
			continue
		}
		all = append(all, &proto.Member{
			Id: name + "#" + strconv.FormatUint(n, 10), Host: host, Port: port, Kinds: kinds(m),
		})
	}
	s.joins = joins
	s.cluster.MemberList.UpdateClusterTopology(all)
}

func kinds(m *topology.Member) []string {
	if m.Roles&topology.Presence == 0 {
		return nil
	}
	return []string{"user", "tenant"}
}

// hostPort splits an address. It keeps the brackets of an IPv6 host, so that protoactor can join the parts again.
func hostPort(addr string) (host string, port int32, err error) {
	_, p, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("peers: port of %q: %w", addr, err)
	}
	return addr[:len(addr)-len(p)-1], int32(n), nil
}

// close stops protoactor's gossip and its gRPC server, and waits for StartMember and for all readers and writers to
// end. Nothing may be sent to other nodes afterwards, since protoactor would ask its stopped supervisor for a writer.
func (s *protoCluster) close() error {
	s.cluster.Gossip.Shutdown()
	s.cluster.Remote.Shutdown(false)
	<-s.started
	system := s.cluster.ActorSystem
	return system.Root.StopFuture(actor.NewPID(system.Address(), "EndpointSupervisor")).Wait()
}
