package clustertest

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// storedKind is a kind of data that a release can store. Each has a tenant of its own.
type storedKind struct {
	since   string // the number of the first release that stores it
	until   string // of the last one, if today's program does not
	mended  string // of the last one that stores an old form, and so does not give the wanted answer itself
	life    life
	unmixed bool // a cluster refuses it while its nodes run different releases

	store  func(*holder)
	find   func(*holder) string
	want   []string // what the result of find contains
	absent []string // what it does not contain
}

// life says where and for how long a kind can be found.
type life int

const (
	lasting   life = iota // for ever, also in a backup
	expiring              // for some time, also in a backup
	diskOnly              // for some time, and not in a backup
	poisonous             // the same, and the release that has stored it may fail afterwards
	signedIn              // for some time, also in a backup, but only with the provider at which it was made
)

// The people of a kind's tenant.
const (
	me = 100 + iota
	colleague
)

// The bodies of requests.
const (
	agreement    = `{"agreed":true}`
	workingHours = `{"timeZone":"Europe/Berlin","periods":[{"days":["monday"],"start":"09:00","end":"17:00"}]}`
	calendarLink = `{"url":"https://calendar.example.com/a.ics"}`
	personalKey  = `{"name":"Lamp"}`
	atDesk       = `{"source":"app","key":"desk","availability":"Available","activity":"Available","duration":"PT4H"}`
	wholeProfile = `{"phone":"555","timeZone":"Asia/Tokyo","photo":"` + ownPhoto + `"}`
	wholeCompany = `{"name":"Acme","logo":"data:image/png;base64,iVBORw0KGgo=","chat":"sip:{mail}"}`

	// A GIF of one pixel is gifHead + gifPixel, with any comments in between.
	gifHead    = "GIF89a\x01\x00\x01\x00\x80\x00\x00\x00\x00\x00\xff\xff\xff"
	gifPixel   = "\x2c\x00\x00\x00\x00\x01\x00\x01\x00\x00\x02\x02\x44\x01\x00\x3b"
	gifComment = "\x21\xfe\x0dtaken at home\x00"
)

var toBackground = object{"type": "activity", "id": 1, "asleep": true, "backgroundMs": (8 * time.Hour).Milliseconds()}

func fromNow(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }

func futurePlan() string {
	return fmt.Sprintf(`{"start":%q,"end":%q,"availability":"Busy","note":"Audit"}`, fromNow(24*time.Hour), fromNow(25*time.Hour))
}

// meeting returns a calendar with one meeting, which is either now or tomorrow.
func meeting(key string, now bool) string {
	start := -time.Minute
	if !now {
		start += 24 * time.Hour
	}
	return fmt.Sprintf(`{"source":"calendar","key":%q,"entries":[{"kind":"meeting","start":%q,"end":%q}]}`,
		key, fromNow(start), fromNow(start+3*time.Hour))
}

// fromSources is a kind that consists of publishes, and shows in its user's presence.
func fromSources(since string, bodies func() []string, want ...string) storedKind {
	store := func(h *holder) {
		for _, body := range bodies() {
			h.send(http.MethodPost, "/v1/publish", body)
		}
	}
	return storedKind{since: since, life: expiring, store: store, find: (*holder).presence, want: want}
}

func saying(bodies ...string) func() []string { return func() []string { return bodies } }

// ownSetting is a kind that a user writes and reads under one path.
func ownSetting(since, path, body string, want ...string) storedKind {
	return storedKind{since: since, store: func(h *holder) { h.send(http.MethodPut, path, body) }, find: answerTo(path), want: want}
}

func answerTo(path string) func(*holder) string {
	return func(h *holder) string { return h.send(http.MethodGet, path, "") }
}

func tenantPolicy(since, body string, want ...string) storedKind {
	find := func(h *holder) string { return h.asApp(http.MethodGet, h.policyPath(), "") }
	return storedKind{since: since, store: func(h *holder) { h.asApp(http.MethodPut, h.policyPath(), body) }, find: find, want: want}
}

// lockOut is a kind after which the token of the user me is refused.
func lockOut(since string, store func(*holder)) storedKind {
	return storedKind{since: since, store: store, find: func(h *holder) string { return h.admits(h.person(me)) }, want: []string{"refused"}}
}

func location(layer, kind string) string {
	return fmt.Sprintf(`{"source":"location","key":%q,"locationType":%q,"placeId":"room %s"}`, layer, kind, layer)
}

// everyStoredKind has every kind of data that a release can store, by name.
var everyStoredKind = map[string]storedKind{
	// Sources of presence.
	"session": fromSources("0.1.0", saying(`{"source":"app","key":"phone","availability":"Busy","activity":"InACall","duration":"PT4H"}`), `"InACall"`),
	"preferred status": fromSources("0.1.0",
		saying(atDesk, `{"source":"preferred","availability":"DoNotDisturb","activity":"DoNotDisturb","duration":"P1D"}`), `"DoNotDisturb"`),
	"note": fromSources("0.1.0", saying(`{"source":"note","note":"back at 3 ☕","pinned":true,"duration":"P7D"}`), "back at 3 ☕", `"pinned":true`),
	"note with data": {since: "2.0.0", unmixed: true, life: expiring, find: (*holder).presence, want: []string{`"data":{"emoji":"☕"}`},
		store: func(h *holder) { h.send(http.MethodPost, "/v1/publish", `{"source":"note","data":{"emoji":"☕"}}`) },
	},
	"note of two lines":  fromSources("0.2.0", saying(`{"source":"note","note":"one\ntwo"}`), `one\ntwo`),
	"call":               fromSources("0.1.0", saying(atDesk, `{"source":"call","key":"weekly","parties":3,"duration":"PT4H"}`), `"InAConferenceCall"`),
	"presentation":       fromSources("0.1.0", saying(atDesk, `{"source":"call","key":"talk","parties":2,"presenting":true,"duration":"PT4H"}`), `"Presenting"`),
	"scheduled location": fromSources("0.1.0", saying(atDesk, location("scheduled", "remote")), "room scheduled"),
	"automatic location": fromSources("0.1.0", saying(atDesk, location("scheduled", "remote"), location("automatic", "office")), "room automatic"),
	"manual location":    fromSources("0.1.0", saying(atDesk, location("automatic", "office"), location("manual", "remote")), "room manual"),
	"calendar":           fromSources("0.1.0", func() []string { return []string{atDesk, meeting("", true)} }, `"InAMeeting"`),
	"out of office": fromSources("0.1.0", func() []string {
		const calendar = `{"source":"calendar","entries":[{"kind":"outOfOffice","start":%q,"end":%q,"message":"Ask the others."}]}`
		return []string{atDesk, fmt.Sprintf(calendar, fromNow(-time.Hour), fromNow(48*time.Hour))}
	}, "Ask the others."),
	// The calendar without a key would replace the meeting if keys were ignored.
	"keyed calendar":          fromSources("0.3.0", func() []string { return []string{atDesk, meeting("work", true), meeting("", false)} }, `"InAMeeting"`),
	"leave":                   fromSources("1.0.0", saying(`{"source":"leave","key":"trip","end":"P7D","note":"Ask Bob"}`), "Ask Bob"),
	"status without a device": fromSources("1.0.0", saying(`{"source":"preferred","availability":"Away","withoutDevice":true}`), `"Away"`),
	"leave in days": fromSources("1.1.0", func() []string {
		return []string{`{"source":"leave","key":"trip","note":"Ask Eve","lastDay":"` + time.Now().AddDate(0, 0, 7).Format(time.DateOnly) + `"}`}
	}, "Ask Eve"),
	"mirrored activity": fromSources("1.1.0",
		saying(`{"source":"app","key":"teams","availability":"Busy","activity":"InAMeeting","duration":"PT4H"}`), `"InAMeeting"`),
	"phone in the background": {since: "2.0.0", life: expiring, find: (*holder).presence, want: []string{`"Away"`, `"Mobile"`},
		store: func(h *holder) { h.fail(h.fromPhone(h.ctx, h.node, me, toBackground)) }},
	"version": {since: "0.1.0", life: expiring, store: (*holder).keepVersion, find: (*holder).compareVersion, want: []string{"not lower"}},

	// What else belongs to a user.
	"block": {since: "0.1.0", store: func(h *holder) { h.send(http.MethodPut, "/v1/me/blocks/"+userMRI(colleague), "") },
		find: answerTo("/v1/me/blocks"), want: []string{userMRI(colleague)}},
	"watch list of a device": {since: "0.1.0", life: expiring, store: (*holder).watchFromDevice, find: (*holder).watched, want: []string{userMRI(colleague)}},
	"change feed":            {since: "0.1.0", life: diskOnly, store: (*holder).fillFeed, find: (*holder).readFeed, want: []string{"second"}},
	"withdrawn consent": {since: "2.0.0", life: diskOnly, store: (*holder).withdrawAndAgreeAgain, find: (*holder).readFeed,
		want: []string{"shown"}, absent: []string{"hidden"}},
	"past under an ended opt-in": {since: "2.0.0", life: diskOnly, store: (*holder).turnOptInOnAndOff, find: (*holder).readFeed,
		want: []string{"shown"}, absent: []string{"hidden"}},
	"history": {since: "0.2.0", life: diskOnly, store: func(h *holder) { h.send(http.MethodPost, "/v1/publish", atDesk) },
		find: answerTo("/v1/explain?user=" + userMRI(me)), want: []string{`"kind":"publish"`}},
	"subscription":  {since: "0.2.0", life: expiring, store: (*holder).subscribeToColleague, find: answerTo("/v1.0/subscriptions"), want: []string{userGUID(colleague)}},
	"last seen off": ownSetting("0.2.0", "/v1/me/settings", `{"lastSeen":false}`, `"lastSeen":false`),
	"consent":       ownSetting("0.3.0", "/v1/me/settings", agreement, `"agreed":true`),
	"working hours": ownSetting("0.3.0", "/v1/me/working-hours", workingHours, "Europe/Berlin", "monday"),
	"favourite": {since: "0.3.0", store: func(h *holder) { h.send(http.MethodPut, "/v1/me/favourites/"+userMRI(colleague), "") },
		find: answerTo("/v1/me/favourites"), want: []string{userMRI(colleague)}},
	"plan": {since: "0.3.0", life: expiring, store: func(h *holder) { h.send(http.MethodPut, "/v1/me/plans/audit", futurePlan()) },
		find: answerTo("/v1/me/plans"), want: []string{"Audit"}},
	"calendar link": {since: "0.3.0", store: func(h *holder) { h.send(http.MethodPost, "/v1/me/calendar-links", calendarLink) },
		find: answerTo("/v1/me/calendar-links"), want: []string{"calendar.example.com"}},
	"personal key": {since: "0.3.0", life: expiring, find: (*holder).tryKey, want: []string{"admitted"},
		store: func(h *holder) { h.keep("secret", h.send(http.MethodPost, "/v1/me/keys", personalKey)) }},

	// What belongs to a tenant.
	"policy": tenantPolicy("0.1.0", `{"federation":"allowList","tenants":["`+farTenant+`"],"privacyMode":true,"idleAfter":"PT6M","org":"firm","quotas":{"endpoints":7}}`,
		`"allowList"`, farTenant, `"privacyMode":true`, "PT6M", `"firm"`, `"endpoints":7`),
	"policy for the past": tenantPolicy("0.2.0", `{"history":"P2D","lastSeen":false}`, `"history":"P2D"`, `"lastSeen":false`),
	"tenant that is open by name": {since: "1.0.0", life: expiring, find: (*holder).seenFromOutside, want: []string{`"Available"`},
		store: func(h *holder) {
			h.send(http.MethodPost, "/v1/publish", atDesk)
			h.operate(http.MethodPatch, "policy?set=federation%3Dopen", "")
		}},
	"policy for the background": {since: "2.0.0", unmixed: true, want: []string{`"background":"PT8H"`},
		store: func(h *holder) { h.asApp(http.MethodPut, h.policyPath(), `{"background":"PT8H"}`) },
		find:  func(h *holder) string { return h.asApp(http.MethodGet, h.policyPath(), "") }},
	"open policy": tenantPolicy("2.0.0", `{"federation":"open"}`, `"federation":"open"`, `"tenants":[]`),
	"wall's key": {since: "2.0.0", find: (*holder).tryKey, want: []string{"admitted"},
		store: func(h *holder) { h.keep("secret", h.operate(http.MethodPost, "keys?name=hall&scope=wall", "")) }},
	"API key": {since: "0.3.0", store: (*holder).makeKey, find: (*holder).tryKey, want: []string{"admitted"}},
	"company": {since: "1.0.0", store: func(h *holder) { h.operate(http.MethodPatch, "company?", wholeCompany) },
		find: func(h *holder) string { return h.operate(http.MethodGet, "company?", "") }, want: []string{wholeCompany}},
	"connector's report": {since: "0.3.0", life: expiring, want: []string{`"people":42`},
		store: func(h *holder) {
			h.asApp(http.MethodPut, "/v1/connectors/calendars", `{"process":"host","subject":"calendar","people":42}`)
		},
		find: func(h *holder) string { return h.operate(http.MethodGet, "connectors?", "") }},

	// The directory.
	"imported person": {since: "0.3.0", store: func(h *holder) { h.importPeople("objectId,displayName", userGUID(me)+",Ada") },
		find: answerTo("/v1/people"), want: []string{"Ada"}},
	"group": {since: "0.3.0", store: (*holder).makeGroup, find: answerTo("/v1/people/" + userMRI(me)), want: []string{"Auditors"}, absent: []string{"Former"}},
	"leaving date": {since: "1.1.0", want: []string{"2090"},
		store: func(h *holder) { h.importPeople("objectId,displayName,leavingDate", userGUID(me)+",Ada,2090-06-30") },
		find:  func(h *holder) string { return h.operate(http.MethodGet, "directory/people?user="+userGUID(me), "") }},
	"directory that was off": {since: "1.1.0", find: answerTo("/v1/people"), want: []string{"Ada"}, absent: []string{"Bob"},
		store: func(h *holder) {
			h.importPeople("objectId,displayName", userGUID(colleague)+",Bob")
			h.provision(userGUID(colleague+1), `"active":false`)
			h.operate(http.MethodPut, "directory?enabled=false", "")
			h.importPeople("objectId,displayName", userGUID(me)+",Ada")
		}},
	"profile": {since: "1.0.0", want: []string{`"phone":"555"`, "Asia/Tokyo", "\xff\xd8"},
		store: func(h *holder) {
			h.provision(userGUID(me), `"active":true`)
			h.send(http.MethodPut, "/v1/me/profile", wholeProfile)
		},
		find: func(h *holder) string { return h.card() + h.photo() }},

	// Restrictions.
	"revocation":   lockOut("0.2.0", func(h *holder) { h.operate(http.MethodPut, "revocations?reason=left&user="+userGUID(me), "") }),
	"deactivation": lockOut("0.3.0", func(h *holder) { h.provision(userGUID(me), `"active":false`) }),
	"leaver": lockOut("1.0.0", func(h *holder) {
		h.asApp(http.MethodDelete, "/scim/v2/Users/"+h.provision(userGUID(me), `"active":true`), "")
	}),
	"former name": {since: "1.0.0", store: (*holder).rename, want: []string{"refused, admitted"},
		find: func(h *holder) string {
			return h.admits(h.named("ada@example.com")) + ", " + h.admits(h.named("eve@example.com"))
		}},
	"reused name": {since: "2.0.0", unmixed: true, store: (*holder).reuseName, want: []string{"the newcomer's id"},
		find: func(h *holder) string {
			own := h.call(http.MethodGet, h.node.url("/v1/me"), h.cluster.issuer.sign(h.tenant, 0, object{
				"oid": "ada@example.com", "scp": "Presence.Read", "iat": time.Now().Unix() + 1,
			}), "")
			return pick(strings.Contains(own, `"user":"`+h.kept["user"]+`"`), "the newcomer's id", own)
		}},
	"suspension": lockOut("1.1.0", func(h *holder) { h.asApp(http.MethodPost, "/v1/tenant/suspend", "") }),
	"withdrawal": {since: "1.0.0", life: expiring, find: func(h *holder) string { return h.admits(h.person(me)) }, want: []string{"refused"},
		store: func(h *holder) {
			h.asApp(http.MethodPost, "/v1/users/"+userMRI(me)+"/withdraw?issuedBefore="+fromNow(30*time.Second), "")
		}},
	"revoked API key": {since: "0.3.0", find: (*holder).tryKey, want: []string{"refused"}, store: func(h *holder) {
		h.makeKey()
		h.operate(http.MethodDelete, "keys?key=script", "")
	}},
	"lifted revocation": {since: "0.2.0", store: (*holder).revokeTwoAndLiftOne, want: []string{"admitted, refused"},
		find: func(h *holder) string { return h.admits(h.person(me)) + ", " + h.admits(h.person(colleague)) }},
	"erasure": {since: "0.2.0", store: (*holder).eraseOneOfTwo, want: []string{userMRI(colleague)}, absent: []string{"secret", userMRI(0)},
		find: func(h *holder) string {
			return h.presence() + h.send(http.MethodGet, "/v1/me/blocks", "") + h.call(http.MethodGet, h.node.url("/v1/me/blocks"), h.person(colleague+1), "")
		}},
	"erasure of a tenant": {since: "1.1.0", unmixed: true, store: (*holder).eraseTenant, want: []string{userMRI(colleague)}, absent: []string{"secret", userMRI(0)},
		find: func(h *holder) string { return h.presence() + h.send(http.MethodGet, "/v1/me/blocks", "") }},
	"opt-in": {since: "0.3.0", store: (*holder).demandConsent, want: []string{`"optIn":true`, `"mutualHiding":true`, `"PresenceUnknown"`},
		find: func(h *holder) string {
			return h.asApp(http.MethodGet, h.policyPath(), "") + h.send(http.MethodGet, "/v1/presence?user="+userMRI(colleague), "")
		}},
	"erased tenant": {since: "2.0.0", want: []string{"afterwards"}, absent: []string{"secret", "Auditors"},
		store: func(h *holder) {
			h.send(http.MethodPost, "/v1/publish", `{"source":"note","note":"secret"}`)
			h.makeGroup()
			h.asApp(http.MethodDelete, "/v1/tenant", "")
			h.asApp(http.MethodPost, "/v1/tenant/resume", "")
			h.send(http.MethodPost, "/v1/publish", `{"source":"location","key":"manual","locationType":"office","placeId":"afterwards"}`)
		},
		find: func(h *holder) string { return h.presence() + h.send(http.MethodGet, "/v1/groups", "") }},
	"erased leaver": lockOut("2.0.0", func(h *holder) {
		h.provision(userGUID(me), `"active":false`)
		h.fail(h.erase(h.ctx, h.node, me))
	}),
	"leaver of a directory that is off": lockOut("2.0.0", func(h *holder) {
		h.provision(userGUID(me), `"active":false`)
		h.operate(http.MethodPut, "directory?enabled=false", "")
	}),
	"sign-in to the page":    {since: "0.3.0", life: signedIn, store: (*holder).signIn, find: (*holder).trySession, want: []string{"200"}},
	"sign-out from the page": {since: "1.0.0", life: signedIn, store: (*holder).signInAndOut, find: (*holder).trySession, want: []string{"401"}},

	// Old forms.
	"tenant that is open by default": {since: "0.1.0", mended: "1.1.0", life: expiring, want: []string{`"PresenceUnknown"`, "PT8M"},
		store: func(h *holder) {
			h.send(http.MethodPost, "/v1/publish", atDesk)
			h.asApp(http.MethodPut, h.policyPath(), `{"idleAfter":"PT8M"}`)
		},
		find: func(h *holder) string { return h.seenFromOutside() + h.asApp(http.MethodGet, h.policyPath(), "") }},
	"truncated record": {since: "0.1.0", until: "0.1.0", life: poisonous, store: (*holder).storeEmptyLocation, want: []string{"whole", userMRI(colleague)},
		find: func(h *holder) string { return h.presence() + h.send(http.MethodGet, "/v1/me/blocks", "") }},
	"revocation of 28:id": {since: "0.2.0", until: "0.2.0", mended: "0.2.0", want: []string{"refused", `"clustertest"`}, absent: []string{"28:"},
		store: func(h *holder) {
			h.operate(http.MethodPut, "revocations?application="+url.QueryEscape("28:clustertest"), "")
		},
		find: func(h *holder) string { return h.admits(h.app()) + h.operate(http.MethodGet, "revocations?", "") }},
	"deactivation in another letter case": {since: "0.3.0", mended: "0.3.0", want: []string{"refused"},
		store: func(h *holder) { h.provision("Ada@Example.com", `"active":false`) },
		find:  func(h *holder) string { return h.admits(h.named("ada@example.com")) }},
	"private values from SCIM": {since: "0.3.0", mended: "0.3.0", find: (*holder).card, want: []string{"Poet"}, absent: []string{"0123456", "@home"},
		store: func(h *holder) {
			h.provision(userGUID(me), `"title":"Poet","phoneNumbers":[{"type":"home","value":"0123456"}],"emails":[{"type":"home","value":"ada@home.example"}]`)
		}},
	"photo with metadata": {since: "0.3.0", mended: "1.0.0", find: (*holder).photo, want: []string{gifHead + gifPixel},
		store: func(h *holder) {
			data := base64.StdEncoding.EncodeToString([]byte(gifHead + gifComment + gifPixel))
			h.provision(userGUID(me), `"photos":[{"value":"data:image/gif;base64,`+data+`"}]`)
		}},
}

// oldIn reports whether the release with a number stores an old form of the kind.
func (k storedKind) oldIn(number string) bool { return k.mended != "" && notAfter(number, k.mended) }

// check returns an error unless an answer is the wanted one.
func (k storedKind) check(answer string) error {
	for _, text := range k.want {
		if !strings.Contains(answer, text) {
			return fmt.Errorf("%q is not in %q", text, answer)
		}
	}
	for _, text := range k.absent {
		if strings.Contains(answer, text) {
			return fmt.Errorf("%q is in %q", text, answer)
		}
	}
	return nil
}
