package peers

import (
	"context"
	"fmt"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Protocol is the version of the envelopes that this node writes, which all
// members tell of themselves: 3 keeps subscriptions, 4 answers surveys, 5 stamps writes,
// 6 forwards requests for endpoints and tickets, 7 accepts links and heeds slow disks. It reads those from Oldest up
// and skips what newer ones add. Raising Oldest shuts the releases before out of the cluster.
const (
	Protocol = 7
	Oldest   = 2
)

// spoken is the header by which a stream says which version its sender writes.
// A release that does not say it writes unsaid.
const (
	spoken = "rollcall-protocol"
	unsaid = 2
)

// checkVersion is nil if this node understands the node that has opened a stream. A member
// that cannot open one gives this node no shards.
func checkVersion(ctx context.Context, oldest uint64) error {
	version := uint64(unsaid)
	if said := metadata.ValueFromIncomingContext(ctx, spoken); len(said) > 0 {
		version, _ = strconv.ParseUint(said[0], 10, 32) // what is no number is none that is understood
	}
	if version >= oldest {
		return nil
	}
	return status.Error(codes.FailedPrecondition, tooOld(version, oldest))
}

func tooOld(version, oldest uint64) string {
	return fmt.Sprintf("this node reads version %d and later of the protocol between nodes, and not %d: see how to upgrade", oldest, version)
}
