package serve

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rollcall/cluster/secrets"
	"rollcall/cluster/topology"
	"rollcall/internal/files"
	"rollcall/node/roster"
	"rollcall/persistence/datadir"
)

// releaseFile names the release that last started on a data directory. 1.1.0 does not write it.
const releaseFile = "release"

// copiedBackupUnit is where an operator's copy of the package's unit would be. An upgrade does not replace it.
const copiedBackupUnit = "/etc/systemd/system/rollcall-backup.service"

func (s *Flags) recordRelease(log *slog.Logger) {
	s.recordOwnExpect(log)
	if err := files.Rewrite(filepath.Join(s.Data, releaseFile), []byte(Release+"\n")); err != nil {
		log.Info("could not record the release in the data directory, so config check still lists the upgrade's steps", "error", err)
	}
}

// UpgradeSteps returns the steps of docs/upgrading.md that may apply to this node, unless it is upgraded. Without a store
// there may be no upgrade, so it then names only settings whose meaning has changed.
func (s *Flags) UpgradeSteps() []string {
	if dev, _ := s.mode(); dev || s.upgraded() { // Verify reports the error of the mode
		return nil
	}
	steps := s.stepsForSettings()
	if datadir.HoldsStore(s.Data) {
		steps = append(steps, s.stepsForStore()...)
	}
	return steps
}

// upgraded reports whether this release has started on the data directory, and no rollback has followed.
func (s *Flags) upgraded() bool {
	_, err := os.Stat(filepath.Join(s.Data, releaseFile))
	return err == nil && (!datadir.HoldsStore(s.Data) || datadir.Migrated(s.Data))
}

func (s *Flags) stepsForSettings() (steps []string) {
	if s.ownTokens() && !s.TokenStrict {
		steps = append(steps, "a user's own token can do only what the backend wrote into it, and these users' personal keys end: "+
			"sign \"sees\" or a \"scope\" that allows reading, and try that on 1.1.0 with token-strict: true")
	}
	if s.schemes().SeveralTenants() {
		steps = append(steps, s.stepsForTenants()...)
	}
	return steps
}

func (s *Flags) stepsForTenants() []string {
	d, _ := s.defaults() // Verify reports the error
	switch {
	case slices.ContainsFunc(d.Names, func(name string) bool { return strings.EqualFold(name, "federation") }):
		return nil
	case d.Policy.Privacy:
		return []string{"privacyMode=false alone no longer shows a tenant to others: if you have set it for some, " +
			"run rollcall policy set --tenant T federation=open tenants="}
	}
	return []string{"a tenant is shown only to tenants that its policy names: if yours shall see each other, " +
		"set default-policy: federation=open"}
}

func (s *Flags) stepsForStore() (steps []string) {
	members := roster.Open(filepath.Join(s.Data, roster.FileName), slog.New(slog.DiscardHandler))
	if old := members.Older(topology.OldestProtocol); old != "" {
		steps = append(steps, fmt.Sprintf("the member %s runs 1.0.0 or earlier: upgrade all nodes to 1.1.0 first, or stop them all; "+
			"forget a member that is gone", old))
	}
	if len(members.Members()) > 1 {
		steps = append(steps, "a node that cannot know what its cluster has changed serves nobody: forget the members that are gone for good",
			"a backup has all members, or fails: replace backups of single nodes by one with --all")
	}
	if s.AdminListen != "" {
		steps = append(steps, "the admin listener asks for a token on loopback too: run commands as root or as the node's user, "+
			"and give an admin token to scripts, tunnels and proxies")
	}
	if unit, _ := os.ReadFile(copiedBackupUnit); bytes.Contains(unit, []byte("InaccessiblePaths=-/var/lib/rollcall ")) { // most machines have no copy
		steps = append(steps, copiedBackupUnit+" hides the local token: set ROLLCALL_ADMIN_TOKEN_FILE in /etc/rollcall/backup.env")
	}
	if s.hasRole(topology.Presence) {
		steps = append(steps, "the change feed reaches back only as far as a tenant's history, one day by default: "+
			"raise it for programs that may pause for longer")
	}
	if len(s.Issuer) > 0 && s.LDAPURL == "" {
		steps = append(steps, "personal keys and calendar links rest 45 days after their owner's last sign-in: "+
			"list people who do not sign in by CSV, SCIM or LDAP")
	}
	if s.DirectoryOn && s.LDAPURL == "" {
		steps = append(steps, "an import takes a date for the last working day, and needs --encoding windows-1252 for Excel's plain CSV")
	}
	if s.LDAPURL != "" && s.LDAPTeams == "auto" && s.LDAPGroupsFilter == "" {
		steps = append(steps, "the teams from LDAP are its departments, even if they have been its groups so far: to keep those, set ldap-teams: groups")
	}
	if s.Page {
		steps = append(steps, "a wall display keeps its key that reads everything: after the upgrade, make a new link and revoke that key")
	}
	if s.PureGateway() && secrets.Dir(s.Secrets).Managed() {
		steps = append(steps, "this gateway will delete the authority's key, and invite nobody: see that a member that stores users has ca-key.pem")
	}
	return steps
}
