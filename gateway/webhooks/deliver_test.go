package webhooks_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// burst changes 80 users while the receiver, which takes bodies of up to maxBody bytes, holds the
// first call. Their notifications have over 100 KiB together. Each must arrive exactly once.
func burst(t *testing.T, n *node, r *receiver, maxBody int64) {
	t.Helper()
	users := make([]string, 80)
	for i := range users {
		users[i] = fmt.Sprintf("00000000-0000-4000-8000-%012x", i)
	}
	_, der := certified(t)
	s, token := wanted(r, "communications/presences?$filter=id in ('"+strings.Join(users, "','")+"')", time.Hour), n.App(t)
	s["includeResourceData"], s["encryptionCertificateId"], s["encryptionCertificate"] = true, "c", base64.StdEncoding.EncodeToString(der)
	n.ask(token, "POST", "subscriptions", s, http.StatusCreated)

	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	r.maxBody.Store(maxBody)
	r.answers(func() int { <-held; return http.StatusAccepted })
	for _, u := range users {
		n.ask(token, "POST", "users/"+u+"/presence/setPresence", object{"sessionId": "s", "availability": "Away", "activity": "Away"}, http.StatusOK)
	}
	release()
	seen := map[string]bool{}
	for range users {
		u := r.next(t).ResourceData.ID
		if seen[u] {
			t.Errorf("the receiver was told twice of %s", u)
		}
		seen[u] = true
	}
}

func TestCallsShrinkToTheReceiversSizeLimit(t *testing.T) {
	t.Parallel()
	n, r := start(t, ""), newReceiver(t)
	burst(t, n, r, 5<<10)
	if refused := r.tooLarge.Load(); refused == 0 || refused > 4 {
		t.Errorf("%d calls got 413, want 1 to 4: the size is halved and remembered", refused)
	}
}
