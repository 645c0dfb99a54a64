package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"rollcall/cluster/ratelog"
	"rollcall/saved"
)

const (
	maxSeeds    = 1000
	maxSeedFile = 64 << 10
)

// seed is a place to look for members: a host and a port, or a file that lists more seeds.
type seed struct {
	host string // an IP address, or a name whose addresses are all tried
	port uint16
	file string
}

// parseSeed parses host:port, dns:name:port or file:path.
func parseSeed(s string) (seed, error) {
	if path, ok := strings.CutPrefix(s, "file:"); ok {
		if path == "" {
			return seed{}, errors.New("gossip: file: needs a path")
		}
		return seed{file: path}, nil
	}
	host, port, err := net.SplitHostPort(strings.TrimPrefix(s, "dns:"))
	if err != nil {
		return seed{}, fmt.Errorf("gossip: the seed %q is not host:port, dns:name:port or file:path", ratelog.Truncate(s))
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return seed{}, fmt.Errorf("gossip: the seed %q has no port from 1 to 65535", ratelog.Truncate(s))
	}
	if ip, err := netip.ParseAddr(host); err == nil && unicast(ip) && ip.Zone() == "" || err != nil && host != "" && plain(host, 253) {
		return seed{host: host, port: uint16(n)}, nil
	}
	return seed{}, fmt.Errorf("gossip: the seed %q names no host that can be reached", ratelog.Truncate(s))
}

// resolver looks up the IP addresses of a host name.
type resolver func(ctx context.Context, name string) ([]netip.Addr, error)

func lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
}

// resolve returns the addresses of the seeds. If some seeds fail, it returns the others' addresses along with the
// error.
func (r resolver) resolve(ctx context.Context, seeds []seed) (addrs []netip.AddrPort, err error) {
	var errs []error
	for _, s := range seeds {
		if s.file != "" {
			lines, err := readSeeds(s.file)
			found, more := r.resolve(ctx, lines)
			addrs = append(addrs, found...)
			errs = append(errs, err, more)
			continue
		}
		ips, err := r.ips(ctx, s.host)
		if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
			err = fmt.Errorf("%s (a headless service of Kubernetes needs publishNotReadyAddresses)", dns.Err)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("gossip: the seed %s: %w", s.host, err))
		}
		for _, ip := range ips {
			addrs = append(addrs, netip.AddrPortFrom(ip.Unmap(), s.port))
		}
	}
	return addrs[:min(len(addrs), maxSeeds)], errors.Join(errs...)
}

func (r resolver) ips(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	return r(ctx, host)
}

// ReadSeeds returns the seeds in a file as host:port. If some lines are invalid, it returns the rest along with the
// error.
func ReadSeeds(path string) (addresses []string, err error) {
	list, err := readSeeds(path)
	for _, s := range list {
		addresses = append(addresses, net.JoinHostPort(s.host, strconv.Itoa(int(s.port))))
	}
	return addresses, err
}

// readSeeds reads a file with one seed on each line; # begins a comment. It returns the valid seeds even if there is an
// error. A file without seeds is an error too, so that a node does not conclude that the cluster has no members.
func readSeeds(path string) (list []seed, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("gossip: seeds: %w", err)
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, maxSeedFile+1))
	if err != nil {
		return nil, fmt.Errorf("gossip: seeds: %w", err)
	}
	if len(b) > maxSeedFile {
		return nil, fmt.Errorf("gossip: the seed file %q is larger than %d bytes", path, maxSeedFile)
	}
	if b, err = saved.Text(b); err != nil {
		return nil, fmt.Errorf("gossip: the seed file %q %w", path, err)
	}
	var errs []error
	for line := range strings.Lines(strings.ReplaceAll(string(b), "\r", "\n")) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" || len(list) >= maxSeeds {
			continue
		}
		s, err := parseSeed(line)
		if err == nil && s.file != "" {
			err = fmt.Errorf("gossip: the seed file %q names another file", path)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		list = append(list, s)
	}
	if len(list)+len(errs) == 0 {
		return nil, fmt.Errorf("gossip: the seed file %q names no seed", path)
	}
	return list, errors.Join(errs[:min(len(errs), 3)]...)
}
