package invitation

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// Preview is an Offer, with what the new machine has learned while fetching it.
type Preview struct {
	Offer
	LocalHost  string        // this machine's address on the way to the member
	ClockError time.Duration // the two clocks are at least this far apart
}

// Preview fetches the member's offer. The invitation stays open.
func (i Invitation) Preview(ctx context.Context) (Preview, error) {
	before := time.Now()
	res, local, err := i.exchange(ctx, nil)
	return Preview{res.Offer, local, max(0, before.Sub(res.Offer.Time), time.Until(res.Offer.Time))}, err
}

// Redeem uses the invitation up. The member first probes the claim's ports, so they must be open: see Ports.Listen.
func (i Invitation) Redeem(ctx context.Context, claim Claim) (Grant, error) {
	res, _, err := i.exchange(ctx, &claim)
	return res.Grant, err
}

func (i Invitation) exchange(ctx context.Context, claim *Claim) (res response, localHost string, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	raw, err := dial(ctx, "tcp", i.Member)
	if err != nil {
		return res, "", fmt.Errorf("the member cannot be reached: %w\nOpen that port to this machine, and check that the member runs "+
			"and has been restarted since its first invitation", err)
	}
	defer func() { _ = raw.Close() }()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{Protocol},
		InsecureSkipVerify: true, // the pinned key takes the place of an authority, a name and a clock
		VerifyConnection:   i.verify,
	})
	if err := conn.HandshakeContext(ctx); errors.Is(err, errOtherKey) {
		return res, "", fmt.Errorf("%s %w", i.Member, err)
	} else if err != nil {
		return res, "", fmt.Errorf("%s takes no invitations: restart the member after its first one (%w)", i.Member, err)
	}
	if err = json.NewEncoder(conn).Encode(request{i.Ticket, claim}); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxResponse)).Decode(&res)
	}
	switch {
	case err != nil:
		return res, "", fmt.Errorf("the member at %s did not answer: %w", i.Member, err)
	case res.Error != "":
		return res, "", fmt.Errorf("the member at %s says: %s", i.Member, res.Error)
	}
	localHost, _, err = net.SplitHostPort(raw.LocalAddr().String())
	return res, localHost, err
}

var errOtherKey = errors.New("is not the member that made the invitation, or its key has been replaced: " + inviteAgain)

func (i Invitation) verify(s tls.ConnectionState) error {
	if keyHash(s.PeerCertificates[0]) != i.Key {
		return errOtherKey
	}
	return nil
}
