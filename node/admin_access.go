package node

import (
	"context"
	"crypto/sha256"
	"path/filepath"
	"slices"
	"time"

	"rollcall/internal/wheel"
	"rollcall/node/admin"
	"rollcall/node/adminclient"
	"rollcall/node/roles"
	"rollcall/persistence/table"
	"rollcall/persistence/table/access"
)

// adminAccess creates the local token, and returns the rules of the admin listener. The store must be open, so that no
// other node has the data directory.
func (n *Node) adminAccess(c *Config) admin.Access {
	if c.Server.Admin != nil {
		token, err := adminclient.CreateLocalToken(c.Store.Dir)
		if err != nil { // a node with a full disk still serves
			n.log.Error("could not write the local token; until a restart, commands on this machine need an admin token", "error", err)
		}
		n.localToken = token
	}
	return admin.Access{
		Tokens: c.Server.AdminTokens, Local: n.localToken, Development: c.Server.AdminOpen,
		Ceiling: n.actors.Data.AdminTokens.Ceiling,
	}
}

const (
	adminTokensEvery = time.Second
	// adminTokenReadings is the number of successive readings that must lack a token before it ends at the other nodes.
	// They span two readings of the file itself, which an editor may have been saving at the first.
	adminTokenReadings = 4
)

// recordAdminTokens keeps the cluster informed of this node's admin tokens, so that one that is removed ends everywhere.
func (n *Node) recordAdminTokens(ctx context.Context, c *Config) {
	defer n.panics.All("the record of admin tokens")
	if c.Server.AdminTokens == nil {
		return
	}
	holder := access.AdminTokenHolder{Member: n.self.ID, Place: placeOf(c)}
	var readings [][]string
	for {
		readings = append(readings, c.Server.AdminTokens())
		readings = readings[max(len(readings)-adminTokenReadings, 0):]
		// A node without a token file says nothing about tokens: it may have been started without its usual settings.
		if lines := slices.Concat(readings...); len(lines) > 0 {
			// After an error the next round tries again.
			lowered, err := n.actors.Data.AdminTokens.Record(ctx, holder, ranksOf(lines))
			if lowered > 0 && table.InForce(err) {
				n.log.Info("audit: admin tokens removed or lowered at all nodes", "tokens", lowered)
			}
		}
		if !wheel.Await(ctx, adminTokensEvery) {
			return
		}
	}
}

// placeOf identifies a node by its name and the path of its data directory.
func placeOf(c *Config) string {
	dir, _ := filepath.Abs(c.Store.Dir) // after an error, the name alone must do
	sum := sha256.Sum256([]byte(c.Name + "\x00" + dir))
	return string(sum[:16])
}

func ranksOf(lines []string) access.AdminTokenFile {
	file := access.AdminTokenFile{}
	for _, line := range lines {
		t := roles.ParseAny(line)
		file[t.Secret] = max(file[t.Secret], access.Rank(t.Role.Rank()))
	}
	return file
}
