package operate

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/cmd/serve"
	"rollcall/internal/parse"
)

// Certs holds the flags of the certs command.
type Certs struct {
	Dir     string        `default:"./secrets" help:"Directory of the certificate authority. Each node's secrets go into a subdirectory."`
	Cluster string        `help:"Name of the cluster, as in the nodes' --cluster. Default: that of the authority in --dir, or rollcall."`
	Valid   time.Duration `default:"8760h" help:"How long the nodes' certificates are valid."`
	Nodes   []string      `arg:"" name:"node" help:"Name of a node, with hosts and addresses if other programs shall check them: n1=10.0.0.1,n1.example.com"`
}

// Limits of --valid.
const (
	shortCerts = time.Hour
	longCerts  = 10 * 365 * 24 * time.Hour
)

// Run creates the certificates and keys and prints where they are.
func (c *Certs) Run() error { return c.run(os.Stdout, time.Now()) }

func (c *Certs) run(out io.Writer, now time.Time) error {
	c.Cluster = cmp.Or(c.Cluster, clusterOfAuthority(c.Dir), "rollcall")
	flags := serve.ClusterFlags{Cluster: c.Cluster}
	if err := flags.Check(); err != nil {
		return err
	}
	if c.Valid < shortCerts || c.Valid > longCerts {
		return fmt.Errorf("--valid %s: use a time from %s to %s", c.Valid, shortCerts, longCerts)
	}
	r := secrets.Set{Dir: c.Dir, Cluster: c.Cluster, Now: now, Valid: c.Valid}
	for _, n := range c.Nodes {
		name, hosts, _ := strings.Cut(n, "=")
		r.Nodes = append(r.Nodes, secrets.SetNode{Name: name, Hosts: parse.List(hosts)})
	}
	created, errCreated := secrets.SetCreated(c.Dir) // Write reports an authority that cannot be read
	renewed := map[string]bool{}
	for _, n := range r.Nodes {
		_, err := os.Stat(filepath.Join(c.Dir, n.Name, "node.pem"))
		renewed[n.Name] = err == nil && errCreated == nil
	}
	if err := secrets.WriteSet(r); err != nil {
		return err
	}
	var b strings.Builder
	dir, _ := filepath.Abs(c.Dir) // cannot fail, because Write has used the working directory
	if errCreated != nil {
		fmt.Fprintf(&b, "Made a NEW authority for cluster %s in %s: keep ca-key.pem where no node is.\n", c.Cluster, dir)
		b.WriteString("Nodes of an existing cluster do not trust it. To renew their certificates, give --dir the directory of their authority.\n")
		b.WriteString("To replace their authority, do not copy the folders below: follow \"Replacing the authority\" in docs/certificates.md.\n")
	} else {
		fmt.Fprintf(&b, "Renewed with the authority of %s in %s.\n", created.UTC().Format(time.DateOnly), dir)
	}
	for _, n := range r.Nodes {
		folder, until := filepath.Join(c.Dir, n.Name), now.Add(c.Valid).UTC().Format(time.DateOnly)
		if renewed[n.Name] {
			fmt.Fprintf(&b, "node %s: copy only node.pem and node-key.pem from %s into its --secrets; valid until %s\n", n.Name, folder, until)
		} else {
			fmt.Fprintf(&b, "node %s: copy %s to it, --secrets names the copy; valid until %s\n", n.Name, folder, until)
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// clusterOfAuthority returns the cluster for which this command has made the authority in dir, or "".
func clusterOfAuthority(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, "ca.pem")) // secrets.WriteSet reports an authority that cannot be read
	if block, _ := pem.Decode(text); block != nil {
		if ca, err := x509.ParseCertificate(block.Bytes); err == nil {
			_, cluster, _ := strings.Cut(ca.Subject.CommonName, "Rollcall development authority of ")
			return cluster
		}
	}
	return ""
}
