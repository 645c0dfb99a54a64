package teams

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/client"
	"rollcall/internal/connectors"
	"rollcall/internal/connectors/calendars/calendartest"
	"rollcall/internal/testkit"
)

type object = map[string]any

// service is a mock of Entra's token endpoint and of Graph, with their documented limits.
type service struct {
	t *testing.T

	mu        sync.Mutex
	pairs     map[string]string // "Busy/InACall" by object id; everybody else is offline
	accounts  map[string]string // object ids by the filter that finds them
	bad       string            // an id for which a whole request is refused
	status    int               // of all answers of Graph, if not 0
	expired   bool              // the secret has expired
	polls     [][]string
	times     []time.Time
	notBefore time.Time
}

func newService(t *testing.T) *service { return &service{t: t, pairs: map[string]string{}} }

func guid(n int) string { return fmt.Sprintf("abcdef00-0000-4000-8000-%012d", n) }
func mri(n int) string  { return "8:orgid:" + guid(n) }

func (s *service) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *service) set(id, pair string) { s.change(func() { s.pairs[id] = pair }) }

func answer(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

func refuse(w http.ResponseWriter, status int) {
	answer(w, status, object{"error": object{"code": "Refused", "message": calendartest.Secret}})
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.times = append(slices.DeleteFunc(s.times, func(at time.Time) bool { return now.Sub(at) >= 30*time.Second }), now)
	if len(s.times) > 1500 || now.Before(s.notBefore) {
		s.t.Errorf("request %d within 30 s comes at %v, and the pause ends at %v", len(s.times), now, s.notBefore)
	}
	switch {
	case r.URL.Path == "/example.com/oauth2/v2.0/token" && s.expired:
		answer(w, http.StatusUnauthorized, object{"error": "invalid_client", "error_description": "AADSTS7000222: expired"})
	case r.URL.Path == "/example.com/oauth2/v2.0/token":
		answer(w, http.StatusOK, object{"token_type": "Bearer", "expires_in": 3599, "access_token": calendartest.Secret})
	case s.expired || r.Header.Get("Authorization") != "Bearer "+calendartest.Secret:
		refuse(w, http.StatusUnauthorized)
	case s.status == http.StatusTooManyRequests:
		s.status, s.notBefore = 0, now.Add(95*time.Second)
		w.Header().Set("Retry-After", "95")
		refuse(w, http.StatusTooManyRequests)
	case s.status != 0:
		refuse(w, s.status)
	case r.URL.Path == "/v1.0/users":
		found := []object{}
		for id := range strings.FieldsSeq(s.accounts[r.URL.Query().Get("$filter")]) {
			found = append(found, object{"id": id})
		}
		answer(w, http.StatusOK, object{"value": found})
	default:
		s.presences(w, r)
	}
}

// presences answers in reverse order, and with the ids in upper case.
func (s *service) presences(w http.ResponseWriter, r *http.Request) {
	var request struct{ IDs []string }
	_ = json.NewDecoder(r.Body).Decode(&request)
	s.polls = append(s.polls, request.IDs)
	if r.URL.Path != "/v1.0/communications/getPresencesByUserId" || len(request.IDs) > 650 || slices.Contains(request.IDs, s.bad) {
		refuse(w, http.StatusBadRequest)
		return
	}
	var all []object
	for _, id := range slices.Backward(request.IDs) {
		availability, activity, known := strings.Cut(s.pairs[id], "/")
		if !known {
			availability, activity = "Offline", "Offline"
		}
		all = append(all, object{
			"id": strings.ToUpper(id), "availability": availability, "activity": activity,
			"statusMessage":       object{"message": object{"content": calendartest.Secret}},
			"outOfOfficeSettings": object{"message": calendartest.Secret, "isOutOfOffice": true},
			"workLocation":        object{"workLocationType": "office", "placeId": calendartest.Secret},
		})
	}
	answer(w, http.StatusOK, object{"value": all})
}

// mirror returns a connector between the mock and a node. It fails the test if Teams' texts reach its log or status.
func (s *service) mirror(api *client.API) *mirror {
	c := Type.New().(*Connector)
	c.Tenant, c.ClientID, c.LoginURL, c.GraphURL = "example.com", "app", "https://graph.test", "https://graph.test"
	c.ClientSecretFile = connectors.SecretFile(filepath.Join(s.t.TempDir(), "secret"))
	testkit.Must(s.t, os.WriteFile(string(c.ClientSecretFile), []byte(calendartest.Secret), 0o600))
	testkit.Must(s.t, c.Check())
	graph, log := c.NewGraph(1), new(strings.Builder)
	graph.Client.HTTP.Transport = calendartest.Transport(s.ServeHTTP)
	env := connectors.NewEnv("teams", api, slog.New(slog.NewTextHandler(log, nil)), prometheus.NewRegistry())
	s.t.Cleanup(func() {
		if text := fmt.Sprint(log, env.Status.Snapshot()); strings.Contains(text, calendartest.Secret) {
			s.t.Errorf("a text of Teams has left the connector: %s", text)
		}
	})
	return newMirror(c, env, graph)
}

// requests returns the number of polls.
func (s *service) requests() (n int) {
	s.change(func() { n = len(s.polls) })
	return n
}
