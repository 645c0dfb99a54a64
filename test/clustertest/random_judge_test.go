package clustertest

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"rollcall/gateway/front"
	"rollcall/presence"
	"rollcall/test/clustertest/calls"
)

// owner is a user who has stored data.
type owner struct{ tenant, user int }

// keeping holds the values that a name may have: the last acknowledged one, and all whose outcome is unknown.
type keeping struct {
	value  string
	known  bool // that value is there
	unsure []string
	since  time.Time
	call   string // that said it
}

var automatic = calls.Location + presence.Automatic.String()

// keep takes the outcome of a call into account.
func (a *anybody) keep(c *calls.Call, got answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := owner{c.Tenant, c.User}
	if t := a.talks[o]; t != nil && (got.err != nil || got.code == "outcome_unknown") {
		t.doubt = true
	}
	hides := a.kept[o][calls.Hides].may("true")
	for name, value := range c.Keeps {
		k := a.kept[o][name]
		if k == nil {
			k = &keeping{}
			if a.kept[o] == nil {
				a.kept[o] = map[string]*keeping{}
			}
			a.kept[o][name] = k
		}
		switch {
		case got.status/100 == 2 && name == automatic && hides:
			k.unsure = append(k.unsure, value, k.value) // of who hides it is not taken
		case got.status/100 == 2:
			if strings.HasPrefix(name, calls.Location) && value != "" && strings.HasPrefix(k.value, value) {
				k.unsure = append(k.unsure, k.value) // the same without a place keeps the place
			}
			k.value, k.known, k.since, k.call = value, true, time.Now(), c.String()
		case got.err != nil || got.status >= http.StatusInternalServerError:
			k.unsure = append(k.unsure, value)
		}
	}
}

// is reports whether the stored value may be this one.
func (k *keeping) is(value string) bool { return !k.known || k.may(value) }

// may reports whether this value was ever written.
func (k *keeping) may(value string) bool {
	return k != nil && (k.value == value || slices.Contains(k.unsure, value))
}

// hiddenOffline reports whether the value may be a location that appearing offline hides.
func (k *keeping) hiddenOffline(name string) bool {
	timeOff := func(value string) bool { return strings.HasPrefix(value, presence.LocationTimeOff.String()) }
	layer, isLocation := strings.CutPrefix(name, calls.Location)
	return isLocation && (layer == presence.Scheduled.String() || timeOff(k.value) || slices.ContainsFunc(k.unsure, timeOff))
}

// expected are answers that a legal call may get although nothing is wrong.
var expected = []string{
	"rate_limited", "publish_rate", "enumeration_guard", "too_many_endpoints", // too early or too much
	"no_session", "resync", "subscription_limit", // nothing there to clear; the feed has gone on; the list is full
}

// judge records any fault in an answer.
func (a *anybody) judge(c *calls.Call, got answer) {
	a.keep(c, got)
	a.count(got)
	own := strings.HasSuffix(c.Path, "/policy") || c.Path == "/readyz" // no other node does this for a node with a full disk
	k := wrong(c, got, a.faulty(got.began) || own && a.full.Load())
	switch {
	case k == nothing || a.ctx.Err() != nil:
	case got.err != nil:
		a.find(k, "", "%s\n\tis not answered: %v", c, got.err)
	default:
		a.find(k, got.code, "%s\n\tis answered %d %s: %s", c, got.status, got.code, got.text)
	}
}

// wrong describes the fault in an answer, if it has one: a legal call is refused, a node does not answer, or it answers
// 5xx while no fault is injected.
func wrong(c *calls.Call, got answer, faulty bool) breach {
	graph := strings.HasPrefix(c.Path, "/v1.0/") || strings.HasPrefix(c.Path, "/beta/")
	people := graph && !strings.Contains(c.Path, "presence") // whom nodes in production do not know
	switch {
	case got.err != nil && faulty:
	case got.err != nil:
		return noAnswer
	case got.status == http.StatusInternalServerError || got.code == "internal":
		return internalError
	case got.status == http.StatusNotImplemented && people:
	case got.status >= http.StatusInternalServerError:
		if named := front.Status(got.code) == got.status || c.Path == "/readyz"; !faulty || !named {
			return needless5xx
		}
	case got.status < http.StatusBadRequest || slices.Contains(expected, got.code):
	case got.status == http.StatusFailedDependency && c.Depends:
	case got.status == http.StatusNotFound && strings.Contains(c.Path, "/photo"):
	case got.status == http.StatusNotFound && strings.Contains(c.Path, "/groups"):
	case got.status == http.StatusNotFound && (strings.HasPrefix(c.Path, "/v1/people") || c.Path == "/v1/me/profile"): // the directory may be off, or lack the user
	default:
		return refusedLegal
	}
	return nothing
}

func (a *anybody) count(got answer) {
	name := got.code
	switch {
	case got.err != nil:
		name = "no answer"
	case name == "":
		name = http.StatusText(got.status)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answers[name]++
}
