package node

import (
	"context"

	"rollcall/gateway/auth/devissuer"
	"rollcall/internal/claimsync"
	"rollcall/internal/directory"
	"rollcall/presence"
)

// connectSignIns connects token verification to the directories. Tokens' claims then fill a directory, and the tokens
// of its deactivated people are refused.
func (n *Node) connectSignIns(c *Config) {
	c.Verifier.UseDirectory(n.directory.Of)
	recording := claimsync.Config{Directory: n.directory, Erased: n.actors.Erased, Log: c.Log, Now: c.Now}
	if c.Issuer != nil {
		recording.DemoApp = devissuer.DemoApp
	}
	n.signIns = claimsync.New(recording)
	n.deactivations = make(chan struct{}, 1)
	n.directory.OnChange(func(e directory.Event) {
		if len(e.Deactivated()) == 0 {
			return
		}
		select {
		case n.deactivations <- struct{}{}:
		default: // a signal is already pending
		}
	})
}

func (n *Node) deactivated(u presence.UserID) bool { return n.directory.Of(u.Tenant).Deactivated(u) }

func (n *Node) recordSignIns(ctx context.Context) {
	defer n.panics.All("the record of sign-ins")
	n.signIns.Run(ctx)
}
