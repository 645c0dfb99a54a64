package persistence

import (
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4/pb"
	"google.golang.org/protobuf/runtime/protoiface"
)

// manifestHook checks every change of a Badger manifest before it is written. Badger has no callback there, but it
// encodes the change first and gives up if that fails. So the hook wraps the Marshal method of the message type.
//
// The method table belongs to the process, so the hook also sees the changes of Badger databases that are not a
// store's. It lets those pass. compactionGuard.audit notices if the hook is no longer called.
var manifestHook changeHook

type changeHook struct {
	installed sync.Once

	mu     sync.Mutex
	guards []*compactionGuard // of the open stores
}

func (h *changeHook) add(g *compactionGuard) {
	h.installed.Do(h.install)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.guards = append(h.guards, g)
}

func (h *changeHook) remove(g *compactionGuard) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.guards = slices.DeleteFunc(h.guards, func(other *compactionGuard) bool { return other == g })
}

func (h *changeHook) install() {
	methods := new(pb.ManifestChangeSet).ProtoReflect().ProtoMethods()
	marshal := methods.Marshal
	methods.Marshal = func(in protoiface.MarshalInput) (protoiface.MarshalOutput, error) {
		if set, ok := in.Message.Interface().(*pb.ManifestChangeSet); ok {
			if err := h.check(set.Changes); err != nil {
				return protoiface.MarshalOutput{}, err
			}
		}
		return marshal(in)
	}
}

func (h *changeHook) check(changes []*pb.ManifestChange) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.ContainsFunc(h.guards, func(g *compactionGuard) bool { return g.hasTables(changes) }) {
		return nil
	}
	var created []uint64
	for _, c := range changes {
		if c.Op == pb.ManifestChange_CREATE {
			created = append(created, c.Id)
		}
	}
	if len(created) < len(changes) { // only a compaction deletes tables
		if err := checkCompaction(len(created)); err != nil {
			return err
		}
	}
	if len(created) == 0 {
		return nil
	}
	newest := slices.Max(created)
	for _, g := range h.guards {
		if err := g.beforeNaming(newest); err != nil {
			return err
		}
	}
	return nil
}
