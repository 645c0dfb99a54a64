package serve

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/topology"
	"rollcall/cmd/cli"
	"rollcall/gateway/auth"
	"rollcall/internal/condition"
	"rollcall/internal/logging"
	"rollcall/internal/system"
	"rollcall/internal/wheel"
	"rollcall/node"
	"rollcall/node/admin"
	"rollcall/node/autotls"
	"rollcall/node/health"
)

// rereadEvery is how often the files that need no reload are read again.
const rereadEvery = 2 * time.Second

// limitEvery is the interval at which the container's memory limit is read. That takes over a hundred system calls.
const limitEvery = 8 * time.Second

// live is the part of the configuration that changes while the node runs.
type live struct {
	public, admin listenerTLS // their files are guarded by mu
	adminTokens   atomic.Pointer[[]string]
	refused       atomic.Bool // the last reload failed
	brokenFile    atomic.Bool // a file that needs no reload was invalid when it was last read
	compared      atomic.Pointer[health.Settings]
	gateway       bool
	peerFiles     keyPair
	conditions    *condition.Board
	renewer       *autotls.Renewer // nil without automatic HTTPS

	mu            sync.Mutex // held during a reload
	input         cli.Input
	settings      cli.Settings // the settings in effect
	tokenFile     string
	emptyReadings int         // how often in succession tokenFile has had no token
	trust         auth.Config // what the verifier has, with the own keys as they were last read
	own           ownFlags
	fileError     string // the last logged error from rereading the files
	implicitDev   bool

	stop     context.CancelFunc
	watching sync.WaitGroup
}

// startNode starts the node and connects the reloadable settings to it.
func (m *Main) startNode(ctx context.Context, s *Flags, c node.Config) (err error) {
	l := &m.live
	l.mu.Lock() // the admin listener answers before m.node is set
	defer l.mu.Unlock()
	l.input, l.settings, l.implicitDev = s.input, slices.Clone(s.settings), s.implicitDev()
	l.tokenFile, l.peerFiles, l.own = s.AdminTokenFile, peerPair(s), s.ownFlags
	secrets := openManagedSecrets(m, s, c.Conditions) // first, because the admin listener may serve the certificate that this renews
	var errPublic, errAdmin error
	c.Server.TLS, errPublic = l.public.open(publicPair(s))
	c.Server.AdminTLS, errAdmin = l.admin.open(adminPair(s))
	tokens, errTokens := ReadAdminTokens(l.tokenFile)
	c.Traces, err = s.traces(ctx, c.Log, c.Conditions)
	if err := errors.Join(errPublic, errAdmin, errTokens, err, s.useACME(&c)); err != nil {
		return errors.Join(err, closeAll(&c.Server))
	}
	if err := s.resetData(c.Log); err != nil { // last, because it is the first change to the data directory
		return errors.Join(err, closeAll(&c.Server))
	}
	l.renewer, l.conditions = c.Server.Renewer, c.Conditions
	l.reportFiles()
	l.adminTokens.Store(&tokens)
	c.Name, c.Server.Settings, c.Server.Reload, c.Server.CheckSettings = s.name(), l.inForce, m.Reload, m.checkSettings
	l.gateway = s.hasRole(topology.Gateway)
	l.updateCompared()
	c.Server.Compared = func() health.Settings { return *l.compared.Load() }
	c.Server.RecentLog = m.log.recent.all
	// This is narrower than m.dev, which also holds for a production node that serves no clients and so has no issuer.
	c.Server.AdminOpen = s.Dev || l.implicitDev
	c.Server.AdminTokens = func() []string { return *l.adminTokens.Load() }
	warnings := s.Warnings() // compute these first: the first commit rewrites the user-ids file that they compare with
	c.Store.FirstUser, c.UserIDs = m.userIDs.usersStored, s.userIDSettings()
	if m.node, err = node.Start(ctx, c); err != nil {
		return err
	}
	l.observe(m.node.Registerer())
	m.warn(warnings)
	m.node.OnFirstPerson(m.userIDs.usersStored)
	m.recordStart()
	background, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.watching.Go(func() {
		defer logging.NewPanics(c.Log, nil, c.Fatal).All("the reading of the configuration")
		m.watch(background, s)
	})
	secrets.start(background, logging.NewPanics(c.Log, nil, c.Fatal))
	if l.renewer != nil {
		l.watching.Go(func() {
			defer logging.NewPanics(c.Log, nil, c.Fatal).All("the renewal of the certificate")
			l.renewer.Run(background)
		})
	}
	return nil
}

func (m *Main) warn(warnings []string) {
	for _, text := range warnings {
		m.log.Warn(text)
	}
}

func (l *live) inForce() []admin.SettingReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	return report(l.settings, l.implicitDev)
}

func (l *live) observe(r prometheus.Registerer) {
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "rollcall_config_last_reload_successful", Help: "0 if the last reload or a changed file was refused: the next start would fail too. The log says why.",
	}, func() float64 {
		if l.refused.Load() || l.brokenFile.Load() {
			return 0
		}
		return 1
	}))
	for name, listener := range map[string]*listenerTLS{"public": &l.public, "admin": &l.admin} {
		if listener.current.Load() != nil {
			r.MustRegister(expiryGauge(name, listener.current.Load))
		}
	}
	if l.renewer != nil {
		r.MustRegister(expiryGauge("public", func() *tls.Certificate { return l.renewer.Status().Certificate }))
	}
}

// expiryGauge returns a metric that is 0 while current returns nil, so that a missing certificate counts as expired.
func expiryGauge(name string, current func() *tls.Certificate) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "rollcall_certificate_expiry_timestamp_seconds", Help: "When a certificate in use expires, in seconds since 1970.",
		ConstLabels: prometheus.Labels{"certificate": name},
	}, func() float64 {
		if c := current(); c != nil {
			return float64(c.Leaf.NotAfter.Unix())
		}
		return 0
	})
}

// close stops the file watcher and the renewer, and waits for any reload that the watcher is running.
func (l *live) close() {
	l.stop()
	l.watching.Wait()
}

func (m *Main) watch(ctx context.Context, s *Flags) {
	reread, remeasure := wheel.Tick(rereadEvery), wheel.Tick(limitEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.hangups:
			_, _ = m.Reload(ctx) // Reload logs the outcome
		case <-reread:
			m.reread(ctx, s.ExpectFile)
			reread = wheel.Tick(rereadEvery)
		case <-remeasure:
			remeasure = wheel.Tick(limitEvery)
			limitMemory(m.log.Logger, system.CgroupLimit)
		}
	}
}

// reread applies changes to the files of the certificates, the admin tokens, the own keys and --expect-file. It logs an
// invalid file only once.
func (m *Main) reread(ctx context.Context, expectFile string) {
	l := &m.live
	l.mu.Lock()
	defer l.mu.Unlock()
	m.recordStart()
	public, errPublic := m.renewed(&l.public, l.public.files)
	admin, errAdmin := m.renewed(&l.admin, l.admin.files)
	m.useCertificate(&l.public, public)
	m.useCertificate(&l.admin, admin)
	errTokens := m.rereadAdminTokens()
	before := l.fileError
	l.fileError = ""
	if err := errors.Join(errPublic, errAdmin, errTokens, m.rereadOwn(ctx), m.useExpect(expectFile)); err != nil {
		if l.fileError = err.Error(); l.fileError != before {
			m.log.Error("a changed file could not be loaded; keeping its previous contents", "error", err)
		}
	}
	l.reportFiles()
}

// reportFiles publishes l.fileError.
func (l *live) reportFiles() {
	r := condition.Part{Check: "configuration", Subject: "files"}.OK()
	if l.fileError != "" {
		r = r.Failing("Mend the file. The node reads it again by itself.", "The previous contents of a changed file stay in use: %s", l.fileError)
	}
	l.conditions.Report(r)
	l.brokenFile.Store(l.fileError != "")
}

// useExpect gives the node the number of members in the file at path, unless path is empty.
func (m *Main) useExpect(path string) error {
	if path == "" {
		return nil
	}
	members, err := readExpect(path)
	if err == nil {
		m.node.SetExpect(members)
	}
	return err
}

// useCertificate installs c unless it is nil, and reports whether it did.
func (m *Main) useCertificate(l *listenerTLS, c *tls.Certificate) bool {
	if c != nil {
		l.current.Store(c)
		purpose := "clients"
		if l == &m.live.admin {
			purpose = "the admin listener"
		}
		m.log.Info("the certificate for "+purpose+" was read again", "expires", c.Leaf.NotAfter)
	}
	return c != nil
}

// maxEmptyReadings is how often in succession a file of admin tokens may be empty because an editor is saving it.
const maxEmptyReadings = int(10 * time.Second / rereadEvery)

// rereadAdminTokens applies a change of the file. The previous tokens stay in use if it is broken or briefly empty.
func (m *Main) rereadAdminTokens() error {
	l := &m.live
	tokens, err := ReadAdminTokens(l.tokenFile)
	if !errors.Is(err, errNoTokens) {
		l.emptyReadings = 0
		if err == nil {
			m.useAdminTokens(tokens)
		}
		return err
	}
	l.emptyReadings++
	if l.emptyReadings == maxEmptyReadings+1 {
		// The operator has removed the last token. One that nobody knows takes its place, because a node without any
		// counts as one without a file.
		m.useAdminTokens([]string{rand.Text()})
	}
	return err
}

// useAdminTokens installs the tokens and reports whether they differ from the previous ones.
func (m *Main) useAdminTokens(tokens []string) bool {
	changed := !slices.Equal(*m.live.adminTokens.Swap(&tokens), tokens)
	if changed {
		m.log.Info("the admin tokens were read again", "tokens", len(tokens))
	}
	return changed
}
