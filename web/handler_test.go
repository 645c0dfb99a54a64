package web_test

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"rollcall/web"
)

func get(t *testing.T, method, path string, header http.Header) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequest(method, "http://127.0.0.1:8080"+path, nil)
	for name, values := range header {
		r.Header[name] = values
	}
	w := httptest.NewRecorder()
	web.Handler().ServeHTTP(w, r)
	return w
}

func TestContentTypes(t *testing.T) {
	for path, want := range map[string]string{
		"/":                    "text/html; charset=utf-8",
		"/?as=alice":           "text/html; charset=utf-8",
		"/assets/app.js":       "text/javascript; charset=utf-8",
		"/assets/style.css":    "text/css; charset=utf-8",
		"/assets/icon.svg":     "image/svg+xml",
		"/assets/icon-192.png": "image/png",
	} {
		answer := get(t, http.MethodGet, path, nil)
		if answer.Code != http.StatusOK || answer.Header().Get("Content-Type") != want {
			t.Errorf("%s: %d, %q, want 200 and %q", path, answer.Code, answer.Header().Get("Content-Type"), want)
		}
		if answer.Body.String() == "" {
			t.Errorf("%s is empty", path)
		}
	}
}

func TestEveryResponseHasSecurityHeaders(t *testing.T) {
	for _, path := range []string{"/", "/assets/app.js", "/nothing"} {
		h := get(t, http.MethodGet, path, nil).Header()
		for name, want := range map[string]string{
			"X-Content-Type-Options":     "nosniff",
			"X-Frame-Options":            "DENY",
			"Referrer-Policy":            "no-referrer",
			"Cross-Origin-Opener-Policy": "same-origin",
			"Cache-Control":              "no-cache",
		} {
			if got := h.Get(name); got != want && (path != "/nothing" || name != "Cache-Control") {
				t.Errorf("%s: %s is %q, want %q", path, name, got, want)
			}
		}
		checkPolicy(t, path, h.Get("Content-Security-Policy"))
	}
}

func TestAdminPageServesOnlyItsOwnFiles(t *testing.T) {
	for path, want := range map[string]int{
		"/": 200, "/assets/admin.js": 200, "/assets/admin.css": 200, "/assets/style.css": 200, "/assets/icon.svg": 200,
		"/assets/app.js": 404, "/sw.js": 404,
	} {
		w := httptest.NewRecorder()
		web.AdminHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if w.Code != want || w.Header().Get("X-Frame-Options") != "DENY" {
			t.Errorf("%s: %d with %v, want %d and no framing", path, w.Code, w.Header(), want)
		}
		checkPolicy(t, path, w.Header().Get("Content-Security-Policy"))
	}
	if code := get(t, http.MethodGet, "/assets/admin.js", nil).Code; code != http.StatusNotFound {
		t.Errorf("the users' page serves the admin page's script: %d", code)
	}
}

func checkPolicy(t *testing.T, path, policy string) {
	t.Helper()
	for _, want := range []string{
		"default-src 'none'", "script-src 'self'", "style-src 'self'", "connect-src 'self'",
		"frame-ancestors 'none'", "base-uri 'none'", "require-trusted-types-for 'script'",
	} {
		if !strings.Contains(policy, want) {
			t.Errorf("%s: the policy lacks %q: %s", path, want, policy)
		}
	}
	images := strings.NewReplacer("img-src 'self' data: blob:;", "", "img-src 'self' data:;", "")
	for _, never := range []string{"unsafe", "*", "http:", "https:", "data:", "blob:"} {
		if strings.Contains(images.Replace(policy), never) {
			t.Errorf("%s: the policy has %q: %s", path, never, policy)
		}
	}
}

func TestUnchangedFileIsNotSentAgain(t *testing.T) {
	first := get(t, http.MethodGet, "/assets/style.css", nil)
	tag := first.Header().Get("ETag")
	if tag == "" || tag == get(t, http.MethodGet, "/", nil).Header().Get("ETag") {
		t.Fatalf("ETag %q is missing or not the file's own", tag)
	}
	again := get(t, http.MethodGet, "/assets/style.css", http.Header{"If-None-Match": {tag}})
	if again.Code != http.StatusNotModified || again.Body.String() != "" {
		t.Fatalf("%d with a body, want 304 without", again.Code)
	}
	other := get(t, http.MethodGet, "/assets/style.css", http.Header{"If-None-Match": {`"another"`}})
	if other.Code != http.StatusOK {
		t.Fatalf("%d for another version, want 200", other.Code)
	}
}

func TestHeadSendsNoBody(t *testing.T) {
	answer := get(t, http.MethodHead, "/", nil)
	if answer.Code != http.StatusOK || answer.Header().Get("Content-Length") == "" || answer.Body.String() != "" {
		t.Fatalf("%d, length %q", answer.Code, answer.Header().Get("Content-Length"))
	}
}

func TestUnknownPathsAreNotFound(t *testing.T) {
	for _, path := range []string{
		"/nothing", "/assets", "/assets/", "/assets/nothing.js", "/assets/index.html", "/assets/../handler.go",
		"//", "/assets//app.js", "/assets/%00", "/handler.go", "/index.html",
	} {
		if answer := get(t, http.MethodGet, path, nil); answer.Code != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", path, answer.Code)
		}
	}
}

func TestOnlyGetAndHeadAreAllowed(t *testing.T) {
	for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete, "BREW"} {
		answer := get(t, method, "/", nil)
		if answer.Code != http.StatusMethodNotAllowed || answer.Header().Get("Allow") != "GET, HEAD" {
			t.Errorf("%s: %d, Allow %q", method, answer.Code, answer.Header().Get("Allow"))
		}
	}
}

var (
	reference  = regexp.MustCompile(`(?: (?:src|href)=|"src": |createScriptURL:\(\)=>)"([^"]*)"`)
	lazyImport = regexp.MustCompile(`import\("\./([^"]*)"\)`)
	elsewhere  = regexp.MustCompile(`(?i)(?:src|href|from|import|url)\s*[=(:]?\s*["']?(?:https?:)?//[a-z]`)
)

// read follows the page from its first file, as a browser would. A reference that is not relative is not found.
func read(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	queue := []string{"/"}
	for len(queue) > 0 {
		path := queue[0]
		queue = queue[1:]
		if _, known := found[path]; known {
			continue
		}
		answer := get(t, http.MethodGet, path, nil)
		if answer.Code != http.StatusOK {
			t.Errorf("%s is referenced: %d", path, answer.Code)
			continue
		}
		found[path] = answer.Body.String()
		for _, m := range reference.FindAllStringSubmatch(found[path], -1) {
			queue = append(queue, "/"+m[1])
		}
		for _, m := range lazyImport.FindAllStringSubmatch(found[path], -1) {
			queue = append(queue, path[:strings.LastIndex(path, "/")+1]+m[1])
		}
	}
	return found
}

func TestEveryReferenceExistsAndNothingIsLeftOver(t *testing.T) {
	found := read(t)
	for _, path := range web.Paths() {
		if _, ok := found[path]; !ok {
			t.Errorf("%s is embedded and nothing refers to it", path)
		}
	}
	if len(found) < 5 {
		t.Errorf("only %d files found: the references were not followed", len(found))
	}
}

func TestPageLoadsNothingFromOtherOrigins(t *testing.T) {
	for path, text := range read(t) {
		if m := elsewhere.FindString(text); m != "" {
			t.Errorf("%s loads from elsewhere: %s", path, m)
		}
		for _, never := range []string{"outerHTML", "insertAdjacentHTML", "document.write", "eval(", " style=\"", " onclick=\""} {
			if strings.Contains(text, never) {
				t.Errorf("%s has %s, which the policy forbids", path, never)
			}
		}
	}
}

// The bundle cannot be searched for this, because Preact implements dangerouslySetInnerHTML.
func TestSourcesSetNoMarkup(t *testing.T) {
	sources := os.DirFS("src")
	err := fs.WalkDir(sources, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(sources, name)
		if strings.Contains(strings.ToLower(string(text)), "innerhtml") {
			t.Errorf("%s sets markup, which the policy forbids", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
