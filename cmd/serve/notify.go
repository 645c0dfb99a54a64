package serve

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"rollcall/cmd/settings"
)

// notifyHosts are the values of --notify-host. The command line may separate them by commas, as the
// file and the environment do.
func (s *Flags) notifyHosts() []string {
	return strings.FieldsFunc(strings.Join(s.NotifyHost, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// notifyWarnings name the values that match no host. A port or a path is not dropped silently, because
// the whole host would then be allowed.
func (s *Flags) notifyWarnings() (warnings []string) {
	for _, host := range s.notifyHosts() {
		if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err != nil && (strings.ContainsAny(host, ":/*@?") || host[0] == '.') {
			warnings = append(warnings, fmt.Sprintf("--notify-host %q allows nothing: name each host by itself, as hooks.internal or 10.0.0.7, "+
				"without a scheme, port, network or wildcard", settings.Setting{Value: host}.Shown()))
		}
	}
	return warnings
}
