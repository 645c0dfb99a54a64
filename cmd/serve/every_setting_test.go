package serve

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/cluster/secrets"
	"rollcall/cmd/cli"
	"rollcall/test/testkit"
)

// The tests of this file take the settings from Flags, so a new one needs no line here.

// production returns the settings of a cluster member behind a proxy, whose data directory has users.
func production(t *testing.T) map[string]string {
	t.Helper()
	t.Chdir(t.TempDir())
	certificate(t, ".")
	save(t, "tokens", "0123456789abcdef")
	r := secrets.Set{Dir: "secrets", Cluster: "berlin", Now: time.Now(), Valid: time.Hour, Nodes: []secrets.SetNode{{Name: "n1"}}}
	if err := secrets.WriteSet(r); err != nil {
		t.Fatal(err)
	}
	values := map[string]string{
		"issuer": "https://id.example", "audience": "api://rollcall", "tenant": "example", "user-claim": "email",
		"data": "store", "public-url": "https://presence.example", "trusted-proxy": "127.0.0.0/8", "tls-cert": "cert.pem", "tls-key": "key.pem",
		"admin-listen": "192.0.2.1:8081", "admin-token-file": "tokens", "admin-tls-cert": "cert.pem", "admin-tls-key": "key.pem",
		"gossip-listen": "192.0.2.1:7946", "peer-listen": "192.0.2.1:7947", "join": "192.0.2.2:7946", "expect": "2", "cluster": "berlin", "secrets": "secrets/n1",
	}
	s, err := sources["file"](t, values, "name", "n1")
	if err == nil {
		err = s.Verify(t.Context())
	}
	if err != nil || len(s.Warnings()) > 0 {
		t.Fatal(err, s.Warnings())
	}
	if err := os.Mkdir("store", 0o700); err != nil {
		t.Fatal(err)
	}
	save(t, "store/identity", "")
	if err := s.schemes().Write("store"); err != nil {
		t.Fatal(err)
	}
	return values
}

// everySetting maps each name to a value: the one in use, or else the default, or else a word.
func everySetting(inUse map[string]string) map[string]string {
	all := map[string]string{}
	for _, f := range kong.Must(new(Flags), kong.NoDefaultHelp()).Model.Flags {
		switch {
		case f.HasDefault:
			all[f.Name] = f.Default
		case f.Target.Kind() == reflect.String || f.IsSlice():
			all[f.Name] = "example"
		default:
			all[f.Name] = "0" // a number, a duration and false
		}
	}
	delete(all, cli.FileFlag)
	maps.Copy(all, inUse)
	return all
}

// withFile reads the other settings and a last line from a file.
func withFile(t *testing.T, others map[string]string, name, line string, in cli.Input) (*Flags, error) {
	t.Helper()
	var text strings.Builder
	for other, value := range others {
		if other != name {
			fmt.Fprintf(&text, "%s: %q\n", other, value)
		}
	}
	if err := os.WriteFile("c", []byte(text.String()+line), 0o600); err != nil {
		t.Fatal(err)
	}
	in.Environ = append(in.Environ, "ROLLCALL_CONFIG=c")
	s := load(in)
	return s, s.Err()
}

func variable(name string) string {
	return "ROLLCALL_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// sources holds a function for each way to set a value. Each returns the error from reading the settings.
var sources = map[string]func(t *testing.T, others map[string]string, name, value string) (*Flags, error){
	"file": func(t *testing.T, others map[string]string, name, value string) (*Flags, error) {
		return withFile(t, others, name, name+": "+strconv.QuoteToASCII(value), cli.Input{})
	},
	"environment": func(t *testing.T, others map[string]string, name, value string) (*Flags, error) {
		return withFile(t, others, name, "", cli.Input{Environ: []string{variable(name) + "=" + value}})
	},
	"command line": func(t *testing.T, others map[string]string, name, value string) (*Flags, error) {
		k, err := kong.Trace(kong.Must(new(Flags)), []string{"--" + name + "=" + value})
		if err != nil {
			t.Fatal(err)
		}
		if k.Error != nil {
			return nil, k.Error
		}
		return withFile(t, others, name, "", cli.Input{Flags: cli.GivenFlags(k)})
	},
}

// manglings are templates in which VALUE stands for the setting's value.
var manglings = []string{
	`"VALUE"`, `'VALUE'`, `VALUE"`, "“VALUE”", "VALUE # production", "[VALUE]", "[]", "\ufeffVALUE", "VALUE\u200b", "VALUE\nVALUE", "file:~/VALUE",
	"${NAME}", "${NAME}/VALUE", "$NAME", "$(NAME)", "%NAME%", "{{ .Values.name }}", "<no value>", "null", "undefined", "None",
}

func TestEveryMangledSettingIsRefused(t *testing.T) {
	testkit.Slow(t)
	values := everySetting(production(t))
	defaults := load(cli.Input{}).settings
	for _, mangling := range manglings {
		file, flags, environ := map[string]string{}, map[string]any{}, []string{}
		for _, one := range defaults {
			if one.Name == cli.FileFlag {
				continue
			}
			text := strings.ReplaceAll(mangling, "VALUE", values[one.Name])
			file[one.Name], environ = text, append(environ, variable(one.Name)+"="+text)
			switch one.Value.(type) { // kong itself refuses such a text for the other types
			case string:
				flags[one.Name] = text
			case []string:
				flags[one.Name] = []string{text}
			}
		}
		_, ofFile := withFile(t, file, "", "", cli.Input{})
		ofEnviron, ofFlags := load(cli.Input{Environ: environ}).Err(), load(cli.Input{Flags: flags}).Err()
		for name := range values {
			refused := func(err error) bool { return strings.Contains(fmt.Sprint(err), ": "+name+": the value ") }
			if !refused(ofFile) || !refused(ofEnviron) || flags[name] != nil && !refused(ofFlags) {
				t.Errorf("%s as %q is refused in the file: %v, the environment: %v, a flag: %v", name, mangling, refused(ofFile), refused(ofEnviron), refused(ofFlags))
			}
		}
	}
}

func TestSpaceAroundASettingIsDroppedOrRefused(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	for name, value := range everySetting(production(t)) {
		for source, read := range sources {
			clean, err := read(t, nil, name, value)
			if err != nil {
				t.Fatalf("%s: %s %q: %v", source, name, value, err)
			}
			if s, err := read(t, nil, name, " "+value+"\r"); err == nil && !slices.EqualFunc(s.settings, clean.settings, cli.Setting.Same) {
				t.Errorf("%s: %s keeps the space", source, name)
			}
		}
	}
}

// nature summarises the settings that decide which kind of node starts.
func nature(s *Flags) string {
	dev, _ := s.mode()
	return fmt.Sprintf("development %v, ids %v, store %s, TLS %v, cluster %q %v, waits for others %v",
		dev, s.schemes(), s.Data, s.TLSCert != "", s.Cluster, s.wanted(), len(s.Join) > 0 || s.Expect > 1)
}

func TestNoMissingSettingChangesANodeSilently(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	inUse := production(t)
	before, _ := withFile(t, inUse, "", "", cli.Input{})
	for name := range everySetting(inUse) {
		judge := func(how string) func(*Flags, error) {
			return func(s *Flags, err error) {
				if err == nil && s.Verify(t.Context()) == nil && nature(s) != nature(before) {
					t.Errorf("%s %s is accepted:\n was %s\n is  %s", name, how, nature(before), nature(s))
				}
			}
		}
		if name != "data" { // the image relies on this default, so a missing line cannot be an error
			judge("left out")(withFile(t, inUse, name, "", cli.Input{}))
		}
		judge("without a value")(withFile(t, inUse, name, name+":", cli.Input{}))
		for source, read := range sources {
			judge("empty in the " + source)(read(t, inUse, name, ""))
		}
	}
}

func TestEveryEmptySettingIsReported(t *testing.T) {
	testkit.Slow(t)
	t.Chdir(t.TempDir())
	for name, value := range everySetting(nil) {
		s, _ := sources["environment"](t, nil, name, "")
		if said := fmt.Sprint(s.Verify(t.Context()), s.Warnings()); !strings.Contains(said, name+" is empty") {
			t.Errorf("%s: %s", name, said)
		}
		s, _ = withFile(t, nil, "", name+": "+value, cli.Input{Environ: []string{variable(name) + "="}})
		if said := fmt.Sprint(s.Warnings()); !strings.Contains(said, name+" is empty and counts as not set, so c:1 applies") {
			t.Errorf("%s beside the file: %s", name, said)
		}
	}
}

func TestNoSettingForTokensStartsDevelopmentMode(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, one := range load(cli.Input{}).settings {
		if one.Group != tokensGroup || slices.Contains(trustFlags, one.Name) {
			continue
		}
		value := map[reflect.Kind]string{reflect.String: "example", reflect.Slice: "example", reflect.Int64: "1s"}[reflect.TypeOf(one.Value).Kind()]
		s, _ := sources["file"](t, nil, one.Name, cmp.Or(value, "1"))
		if err := s.Verify(t.Context()); !strings.Contains(fmt.Sprint(err), "c:1: an --issuer is needed because --"+one.Name) {
			t.Errorf("%s: %v", one.Name, err)
		}
	}
}

func TestNoTypoStartsDevelopmentMode(t *testing.T) {
	t.Chdir(t.TempDir())
	refused := func(how string, s *Flags, want bool) {
		t.Helper()
		if err := s.Verify(t.Context()); strings.Contains(fmt.Sprint(err), "an --issuer is needed") != want {
			t.Errorf("%s: %v", how, err)
		}
	}
	for source, read := range sources {
		s, _ := read(t, nil, "dev", "false")
		refused("dev is false in the "+source, s, true)
	}
	for _, line := range []string{"issuer: []", `issuer: ""`} {
		s, _ := withFile(t, nil, "", line, cli.Input{})
		refused(line, s, true)
	}
	for name, want := range map[string]bool{
		"OIDC_ISSUER": true, "ISSUER_URI": true, "ISUER": true, "CONFIG_FILE": true, "JWT_AUDIENCE": true,
		"PORT": false, "CLUSTER_SERVICE_HOST": false, "CONFIG_PORT_80_TCP": false, "TOKEN": false, "DATA_VOLUME": false,
	} {
		refused(name, load(cli.Input{Environ: []string{variable(name) + "=x"}}), want)
	}
}

func TestEveryMistakeIsReportedInOneRun(t *testing.T) {
	inUse := production(t)
	unreadable := everySetting(inUse)
	for name := range unreadable {
		unreadable[name] = "${NAME}"
	}
	// These values parse but are invalid.
	wrong := map[string]string{
		"name": "a b", "listen": "8080", "admin-listen": "8081", "redirect-listen": "80", "admin-token-file": "gone", "public-url": "presence", "tls-cert": "tokens",
		"ping-after": "16s", "max-sockets": "-1", "max-sockets-per-address": "0", "max-handshakes": "-1",
		"max-app-reads": "649", "min-copies": "9", "log-level": "loud",
		"otlp-endpoint": "collector", "trace-ratio": "2", "issuer": "id.example", "tenant": "b=x", "user-claim": "b=x", "trusted-proxy": "proxy",
		"gossip-listen": "7946", "peer-listen": "7947", "join": "n2", "cluster": "Berlin", "roles": "owner", "zone": "a/b", "secrets": "gone",
		"expect": "-1", "drain-timeout": "2h", "drain-delay": "2h", "handover-timeout": "2h", "feed-retention": "1s",
	}
	mixed := maps.Clone(wrong)
	mixed["fsync"], mixed["no-such-setting"] = "perhaps", "x"
	for _, mistakes := range []map[string]string{unreadable, wrong, mixed} {
		values := maps.Clone(inUse)
		maps.Copy(values, mistakes)
		s, _ := withFile(t, values, "", "", cli.Input{})
		said := fmt.Sprint(s.Verify(t.Context()))
		for name := range mistakes {
			if !regexp.MustCompile(`(?m)^c:\d+: ("|.*--)?` + name + `[ :"]`).MatchString(said) {
				t.Errorf("%s is not named with its line in:\n%s", name, said)
			}
		}
	}
	for name, value := range wrong {
		environ := []string{variable(name) + "=" + value}
		for other, value := range inUse {
			environ = slices.Insert(environ, 0, variable(other)+"="+value)
		}
		s, _ := withFile(t, nil, "", "log: [xml", cli.Input{Environ: environ})
		if said := fmt.Sprint(s.Verify(t.Context())); !strings.Contains(said, "--"+name) {
			t.Errorf("a file that is not YAML hides %s:\n%s", name, said)
		}
	}
}

func TestAnUnreadableSettingIsOneMistake(t *testing.T) {
	testkit.Slow(t)
	inUse := production(t)
	for name := range everySetting(inUse) {
		s, _ := sources["file"](t, inUse, name, "${NAME}")
		if all := unjoin(s.Verify(t.Context())); len(all) != 1 {
			t.Errorf("%s: %q", name, all)
		}
	}
}

func TestNotifyHostAllowsTheHostOrIsReported(t *testing.T) {
	for value, allows := range map[string]bool{
		"hooks.internal": true, "a.internal, hooks.internal": true, "hooks.internal,[fd00::1],fd00::2,10.0.0.7": true,
		"hooks.internal:8443": false, "https://me:secret@hooks.internal": false, "10.0.0.0/8": false, "*.internal": false, ".internal": false,
	} {
		s, err := flags(t, "--notify-host="+value)
		if err != nil {
			t.Fatal(err)
		}
		said := fmt.Sprint(s.Warnings())
		if slices.Contains(s.notifyHosts(), "hooks.internal") != allows || strings.Contains(said, "--notify-host") == allows || strings.Contains(said, "secret") {
			t.Errorf("%q allows %q, with the warnings %s", value, s.notifyHosts(), said)
		}
	}
}

func TestWarningsAboutSeedsAndDevelopmentMode(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "seeds", "# none\n")
	for args, want := range map[string]string{
		"--join=file:seeds":                           "names no seed",
		"--join=file:gone":                            "no such file",
		"--join=127.0.0.1:1":                          "development mode",
		"--join=127.0.0.1:1 --dev":                    "[]",
		"--join=127.0.0.1:1 --roles=presence":         "[]",
		"--gossip-listen=127.0.0.1:0 --secrets=x":     "development mode",
		"--config=seeds":                              "development mode",
		"--public-url=https://presence.example":       "development mode",
		"--public-url=https://presence.example --dev": "[]",
		"--public-url=http://localhost:1":             "[]",
	} {
		s, err := flags(t, strings.Fields(args)...)
		if got := fmt.Sprint(s.Warnings()); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %s, %v, want %q", args, got, err, want)
		}
	}
}
