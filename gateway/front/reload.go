package front

import "log/slog"

// ValidOrigin reports whether a text of Config.Origins lets any page in.
func ValidOrigin(text string) bool {
	return len(readPages([]string{text}, slog.New(slog.DiscardHandler))) > 0
}

// SetOrigins replaces Config.Origins for requests and sockets to come.
func (f *Front) SetOrigins(origins []string) {
	p := readPages(origins, f.Log)
	f.pages.Store(&p)
}

// SetLimits replaces Sockets, PerAddress and Handshakes. Open connections stay, also beyond a lower limit.
func (l *ConnLimiter) SetLimits(to Limits) {
	to = to.defaults()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limits.Sockets, l.limits.PerAddress, l.limits.Handshakes = to.Sockets, to.PerAddress, to.Handshakes
}

// Limits are those in force; Config.Limits are those of the start.
func (l *ConnLimiter) Limits() Limits {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.limits
}
