package graph

import (
	"net/url"
	"slices"
	"strings"

	"rollcall/gateway/front"
	"rollcall/internal/unread"
)

// maxIgnored bounds the names in the header unread.Header.
const maxIgnored = 16

// ignore notes parts of the request that have no effect and are no reason to refuse it. Programs
// written for Graph send unknown fields, because Graph does not refuse them.
func (c *call) ignore(names ...string) {
	for _, name := range names {
		if len(c.ignored) == maxIgnored {
			return
		}
		if name = url.PathEscape(clip(name)); name != "" && !slices.Contains(c.ignored, name) {
			c.ignored = append(c.ignored, name)
		}
	}
}

// withIgnored names in the answer what was ignored.
func (c *call) withIgnored(ans answer) answer {
	if len(c.ignored) == 0 {
		return ans
	}
	if ans.header == nil {
		ans.header = map[string]string{}
	}
	ans.header[unread.Header] = strings.Join(c.ignored, ", ")
	return ans
}

// lenient returns bounds under which a body's unknown fields are noted and never refused.
func (c *call) lenient(b front.Bounds) front.Bounds {
	b.Unknown = func(path string) { c.ignore(path) }
	return b
}

// withUnknown lists in the answer the names of users who were never seen.
func (ans answer) withUnknown(names []string) answer {
	if len(names) == 0 {
		return ans
	}
	if ans.header == nil {
		ans.header = map[string]string{}
	}
	ans.header[unread.UnknownHeader] = unread.HeaderValue(names)
	return ans
}
