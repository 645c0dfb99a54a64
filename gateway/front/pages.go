package front

import (
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/idna"

	"rollcall/cluster/ratelog"
	"rollcall/internal/unread"
)

// pages are the origins, other than the node's own, whose pages the operator
// lets in, in the form that browsers send.
type pages map[string]bool

// readPages says of what no page can have for its origin that it opens nothing.
func readPages(typed []string, log *slog.Logger) pages {
	p := make(pages)
	for _, text := range typed {
		text = strings.TrimSpace(text)
		both := []string{text}
		if text != "" && !strings.Contains(text, "://") {
			both = []string{"https://" + text, "http://" + text}
		}
		for _, one := range both {
			if o, ok := origin(one); ok {
				p[o] = true
				continue
			}
			log.Warn("an origin opens nothing: name each one by itself, as https://app.example.com", "origin", text)
			break
		}
	}
	return p
}

// implied are the ports that go without saying.
var implied = map[string]string{"http": "80", "https": "443"}

// origin is that of a URL as browsers write it: letter case, the scheme's own
// port and everything behind the host do not count.
func origin(text string) (string, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "" || u.Hostname() == "" || strings.Contains(u.Host, "*") {
		return "", false
	}
	host := strings.ToLower(u.Hostname())
	if ascii, err := idna.Lookup.ToASCII(host); err == nil { // an address, say, stays as it is
		host = ascii
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	if port := u.Port(); port != "" && port != implied[u.Scheme] {
		host += ":" + port
	}
	return u.Scheme + "://" + host, true
}

// Admits tells whether the operator has named the origin of a page, also by the
// public URL: behind a proxy Host need not be that.
func (f *Front) Admits(page string) bool {
	o, ok := origin(page)
	own, _ := origin(f.Base)
	return ok && (o == own || (*f.pages.Load())[o])
}

// The CORS values of answers to pages of other origins.
const (
	pageMethods = "GET, HEAD, POST, PUT, PATCH, DELETE"
	pageReads   = "ETag, Location, Retry-After, WWW-Authenticate, request-id, client-request-id, " + headerTime + ", " + unread.Header + ", " + unread.UnknownHeader
	pageAge     = "7200" // seconds for which a browser need not ask again, the most that Chromium takes
)

// Pages lets pages of the named origins use next as the node's own do: their
// browsers may send what they ask about, and show them the answer. A browser
// asks without a token, so it is answered before next is. A page of any other
// origin gets no CORS header, and its origin is logged.
func (f *Front) Pages(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := r.Header.Get("Origin")
		admitted := page != "" && f.Admits(page)
		if page != "" && !admitted {
			f.logForeignOrigin(page, r.Host)
		}
		if len(*f.pages.Load()) == 0 {
			next.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Add("Vary", "Origin")
		if !admitted {
			next.ServeHTTP(w, r)
			return
		}
		h.Set("Access-Control-Allow-Origin", page)
		if r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != "" {
			h.Set("Access-Control-Allow-Methods", pageMethods)
			if names := r.Header.Values("Access-Control-Request-Headers"); len(names) > 0 {
				h.Set("Access-Control-Allow-Headers", strings.Join(names, ","))
			}
			h.Set("Access-Control-Max-Age", pageAge)
			w.WriteHeader(http.StatusNoContent)
			return
		}
		h.Set("Access-Control-Expose-Headers", pageReads)
		r.Header.Set("Sec-Fetch-Site", "same-origin") // the operator has said so
		next.ServeHTTP(w, r)
	})
}

// logForeignOrigin warns once a minute about a page that is not the node's own. A browser hides
// the cause of a refused WebSocket from the page, so the log has to name it.
func (f *Front) logForeignOrigin(page, host string) {
	if u, err := url.Parse(page); err == nil && strings.EqualFold(u.Host, host) {
		return
	}
	f.refused.Warn("clients", "a page's origin is not allowed: add it with --origin if the page is yours", "origin", ratelog.Truncate(page))
}

// ValidOrigin reports whether a text of Config.Origins lets any page in.
func ValidOrigin(text string) bool {
	return len(readPages([]string{text}, slog.New(slog.DiscardHandler))) > 0
}

// SetOrigins replaces Config.Origins for requests and sockets to come.
func (f *Front) SetOrigins(origins []string) {
	p := readPages(origins, f.Log)
	f.pages.Store(&p)
}
