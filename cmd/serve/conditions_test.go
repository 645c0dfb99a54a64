package serve

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/internal/condition"
	"rollcall/node/health"
	"rollcall/test/testkit"
)

// outsideSystems has, by check, everything that settings can make a node depend on. In file, BROKEN stands for the address
// of a server that refuses every request.
var outsideSystems = map[string]struct {
	settings, file string
	use            func(*testing.T, *Main, string)
	level          condition.Level
	text           string
}{
	"issuers": {"issuer", "audience: a\nissuer: http://BROKEN", nil, condition.Failing, "closed for good"},
	"sign-in": {
		"page page-issuer page-client-id page-client-secret-file", "audience: a\nissuer: http://BROKEN\npage: true\npage-client-id: a\npage-url: https://a.example",
		func(t *testing.T, m *Main, _ string) { fromPage(t, m.URL+"/session/sign-in", "") }, condition.Failing, "closed for good",
	},
	"certificates": {
		"acme acme-directory acme-ca-file acme-cache acme-email", "token-secret-file: secret\nacme: true\nacme-directory: https://BROKEN\npublic-url: https://presence.example.com",
		nil, condition.Failing, "automatic HTTPS has failed",
	},
	"ldap": {
		"ldap-url ldap-starttls ldap-ca-file ldap-bind-dn ldap-password-file ldap-base",
		"token-secret-file: secret\nldap-url: ldaps://BROKEN\nldap-base: dc=a\nldap-user-attribute: uid\ndirectory-on: true", nil, condition.Failing, "LDAP could not be read",
	},
	"configuration": {
		"token-key token-secret-file tls-cert tls-key admin-tls-cert admin-tls-key admin-token-file expect-file", "token-secret-file: secret",
		func(t *testing.T, _ *Main, _ string) { save(t, "secret", "short") }, condition.Failing, "--token-secret-file",
	},
	"tracing":  {"otlp-endpoint", "otlp-endpoint: http://BROKEN", publishOnce, condition.Warning, "closed for good"},
	"webhooks": {"notify-host", "notify-host: 127.0.0.1", subscribeAndPublish, condition.Warning, "status 500"},
}

// clusterSettings are about the other members, which the health report asks itself.
const clusterSettings = "join cluster roles zone secrets expect gossip-listen peer-listen gossip-advertise peer-advertise"

// localSettings add nothing that a running node depends on.
const localSettings = `name listen admin-listen redirect-listen data dev dev-key public-url origin max-sockets max-sockets-per-address max-handshakes max-app-reads log
	log-level log-requests fsync ack min-copies reset-data accept-user-ids feed-retention ping-after place-clients trace-ratio token-issuer token-audience
	audience tenant tenant-claim user-claim user-permissions grant service-account scope-prefix audience-claim issuer-alias default-policy
	store-names page-url page-scope page-parameter directory-on agent-client-id agent-downloads trusted-proxy proxy-protocol
	ldap-user-attribute ldap-people-filter ldap-groups-filter ldap-teams ldap-ignore-referrals ldap-tenant ldap-interval drain-timeout drain-delay
	handover-timeout token-strict`

func TestEverySettingDeclaresItsOutsideSystem(t *testing.T) {
	declared := strings.Fields(localSettings + " " + clusterSettings)
	for _, system := range outsideSystems {
		declared = append(declared, strings.Fields(system.settings)...)
	}
	for name := range everySetting(nil) {
		if !slices.Contains(declared, name) {
			t.Errorf("if --%s makes a node depend on another system, report its results and add it to outsideSystems; otherwise add it to localSettings", name)
		}
	}
}

func TestEveryOutsideSystemReportsItsFailure(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := r.URL.Query().Get("validationToken"); token != "" { // lets a subscription begin
			_, _ = fmt.Fprint(w, token)
			return
		}
		http.Error(w, "closed for good", http.StatusInternalServerError)
	}))
	defer broken.Close()
	for check, system := range outsideSystems {
		t.Run(check, func(t *testing.T) {
			t.Chdir(t.TempDir())
			save(t, "secret", rand.Text()+rand.Text())
			m := configured(t, strings.ReplaceAll(system.file, "BROKEN", broken.Listener.Addr().String()))
			if system.use != nil {
				system.use(t, m, broken.URL)
			}
			testkit.Await(t, func() error {
				return testkit.CheckConditions(m.live.conditions.Results(), check, system.level, system.text)
			})
			wantGauge(t, m, `rollcall_condition{check="`+check+`"}`, int64(system.level.Severity()))

			var report health.Report
			body, _ := succeeds(t, http.MethodGet, m.Admin+"/admin/v1/health", "", "")
			testkit.Must(t, json.Unmarshal([]byte(body), &report))
			named := slices.ContainsFunc(report.Reasons, func(r health.Reason) bool { return r.Check == check && strings.Contains(r.Text, system.text) })
			if !named || system.level == condition.Failing && report.Verdict == health.Well {
				t.Errorf("the report is %s", body)
			}
		})
	}
}

func postAsAlice(t *testing.T, m *Main, path, body string) {
	t.Helper()
	issued, _ := succeeds(t, http.MethodGet, m.URL+"/dev/token?user=alice", "", "")
	_, token, _ := strings.Cut(issued, `"access_token":"`)
	token, _, _ = strings.Cut(token, `"`)
	if answer, ok := succeeds(t, http.MethodPost, m.URL+path, token, body); !ok {
		t.Fatal(answer)
	}
}

func publishOnce(t *testing.T, m *Main, _ string) {
	postAsAlice(t, m, "/v1.0/me/presence/setPresence", `{"sessionId":"a","availability":"Busy","activity":"InACall"}`)
}

func subscribeAndPublish(t *testing.T, m *Main, receiver string) {
	postAsAlice(t, m, "/v1.0/subscriptions", fmt.Sprintf(`{"changeType":"updated","resource":"me/presence","notificationUrl":%q,"expirationDateTime":%q}`,
		receiver, time.Now().Add(30*time.Minute).Format(time.RFC3339)))
	publishOnce(t, m, "")
}
