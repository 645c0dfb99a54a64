package auth_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/gateway/auth"
)

// route leads to a provider without a network, so that time can be virtual.
type route struct {
	to     *provider
	status atomic.Int64 // of all answers; 0: the provider's
}

const hangs, unreachable, keysHang = -1, -2, -3

func (r *route) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	status := r.status.Load()
	if status == keysHang && req.URL.Path == "/jwks" {
		status = hangs
	}
	switch status {
	case 0, keysHang:
		r.to.Config.Handler.ServeHTTP(w, req)
	case hangs:
		<-req.Context().Done()
		return nil, req.Context().Err()
	case unreachable:
		return nil, errors.New("connection refused")
	default:
		w.WriteHeader(int(status))
	}
	return w.Result(), nil
}

func (r *route) config(t *testing.T) auth.Config {
	return auth.Config{
		Issuers: []string{r.to.URL}, Audience: audience, Client: &http.Client{Transport: r}, KeyFile: filepath.Join(t.TempDir(), "keys"),
	}
}

func refreshFor(t *testing.T, v *auth.Verifier, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	v.Refresh(ctx, slog.New(slog.DiscardHandler))
}

func TestStartWhileTheIssuerIsUnreachable(t *testing.T) {
	key, next := es256(t, "one"), es256(t, "two")
	for _, fault := range []int64{hangs, unreachable, http.StatusBadGateway} {
		r := &route{to: newProvider(t, key.public())}
		synctest.Test(t, func(t *testing.T) {
			c, raw := r.config(t), key.sign(t, userClaims(r.to.URL, time.Now()), nil)
			must(t, 0, os.WriteFile(c.KeyFile, []byte(`{"cut off`), 0o600))
			r.status.Store(fault)
			v, err := auth.New(t.Context(), c)
			_, err = must(t, v, err).Verify(t.Context(), raw)
			wantErr(t, err, auth.ErrUnavailable, raw)
			if v.Ready() == nil {
				t.Error("ready without any key")
			}
			time.AfterFunc(time.Minute, func() { r.status.Store(0) })
			refreshFor(t, v, 2*time.Minute)
			must(t, 0, v.Ready())

			for _, again := range []int64{fault, http.StatusNotFound} {
				r.status.Store(again)
				v, err = auth.New(t.Context(), c)
				accept(t, must(t, v, err), raw)
				must(t, 0, v.Ready())
				refreshFor(t, v, time.Minute) // must not lose the saved keys
			}

			r.to.rotate(next.public())
			r.status.Store(0)
			v, err = auth.New(t.Context(), c)
			_, err = must(t, v, err).Verify(t.Context(), raw)
			wantErr(t, err, auth.ErrInvalid, raw) // the saved key was withdrawn
		})
	}
}

func TestWrongIssuerFailsTheFirstStart(t *testing.T) {
	r := &route{to: newProvider(t)}
	r.status.Store(http.StatusNotFound)
	if _, err := auth.New(t.Context(), r.config(t)); err == nil {
		t.Error("started")
	}
}

func TestReloadKeepsKeysAndForgetsTokens(t *testing.T) {
	key := es256(t, "one")
	r := &route{to: newProvider(t, key.public())}
	c, claims := r.config(t), userClaims(r.to.URL, time.Now())
	raw := key.sign(t, claims, nil)
	v, err := auth.New(t.Context(), c)
	if must(t, v, err).Reload(t.Context(), auth.Config{}) == nil {
		t.Error("no issuer is accepted")
	}
	accept(t, v, raw)
	r.status.Store(unreachable)
	c.Audience = "other"
	must(t, 0, v.Reload(t.Context(), c))
	_, err = v.Verify(t.Context(), raw)
	wantErr(t, err, auth.ErrInvalid, raw)
	accept(t, v, key.sign(t, with(claims, fields{"aud": "other"}), nil))
}
