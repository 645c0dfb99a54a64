package auth

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"time"

	"rollcall/cluster/ratelog"
)

// startTimeout is how long a start waits for an issuer that it can do without.
const startTimeout = 3 * time.Second

// connect makes the first contact with an issuer. Saved keys show that its URL was right
// once, so with them a wrong answer counts as an outage too: a proxy's 404, say.
func connect(ctx context.Context, iss string, c *Config) (*remoteKeys, error) {
	k := &remoteKeys{issuer: iss, client: newClient(c.Client), now: c.Now}
	s := &k.state
	if c.KeyFile == "" {
		s.url, s.err = discover(ctx, k.client, iss)
		return k, s.err
	}
	brief, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.keys = readKeys(c.KeyFile)[iss]
	if s.url, s.err = discover(brief, k.client, iss); s.err == nil {
		if len(s.keys) > 0 {
			k.fetch(brief) // a saved key may have been withdrawn, and no token waits to find that out
		}
		return k, nil
	}
	if len(s.keys) == 0 && !errors.Is(s.err, errAway) {
		return nil, s.err
	}
	s.since = c.Now() // Refresh retries, so tokens need not
	return k, ctx.Err()
}

// Ready is an error while no issuer answers and none has keys at hand.
func (v *Verifier) Ready() error {
	for _, from := range v.trusted.Load().issuers {
		k, remote := from.keys.(*remoteKeys)
		if !remote {
			return nil
		}
		if s := k.current(); s.err == nil || len(s.keys) > 0 {
			return nil
		}
	}
	return errors.New("no issuer of tokens was reached yet: see the log for the reason")
}

// Refresh fetches keys before they age, retries issuers that are away and writes
// Config.KeyFile, until ctx ends.
func (v *Verifier) Refresh(ctx context.Context, log *slog.Logger) {
	r := refresher{log: log, warnings: ratelog.New(log, v.now)}
	tick := time.NewTicker(keyInterval)
	defer tick.Stop()
	for {
		r.round(ctx, v.trusted.Load())
		select {
		case <-tick.C:
		case <-ctx.Done():
			r.save(v.trusted.Load()) // a token may have brought new keys
			return
		}
	}
}

type refresher struct {
	log      *slog.Logger
	warnings *ratelog.Log
	away     map[string]bool // issuers, in the last round
	written  []byte
}

func (r *refresher) round(ctx context.Context, t *trusted) {
	away := make(map[string]bool)
	for iss, k := range t.remote {
		if s := k.current(); s.err != nil || k.now().Sub(s.since) >= keyLife/2 {
			k.fetch(ctx)
		}
		switch s := k.current(); {
		case ctx.Err() != nil:
			return
		case s.err != nil:
			away[iss] = true
			r.warnings.Warn(iss, "an issuer's keys cannot be fetched: the node goes on with those it has and tries again",
				"keys", len(s.keys), "error", s.err)
		case r.away[iss]:
			r.log.Info("an issuer answers again", "issuer", iss, "keys", len(s.keys))
		}
	}
	r.away = away
	r.save(t)
}

func (r *refresher) save(t *trusted) {
	if t.keyFile == "" {
		return
	}
	all := make(map[string]keySet)
	for iss, k := range t.remote {
		all[iss] = k.current().keys
	}
	data, err := json.Marshal(all)
	if err == nil && !bytes.Equal(data, r.written) {
		err = replaceFile(t.keyFile, data)
	}
	if err != nil {
		r.warnings.Warn("issuers", "the issuers' keys cannot be saved for the next start", "error", err)
		return
	}
	r.written = data
}

// readKeys takes a missing or damaged file for an empty one: it only holds copies.
func readKeys(file string) (all map[string]keySet) {
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &all) != nil {
		return nil
	}
	return all
}

// replaceFile leaves the old content or the new one after a power cut.
func replaceFile(file string, data []byte) error {
	f, err := os.OpenFile(file+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}
