package clustertest

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// valueKind is one way to write one kind of value. A new kind of write gets an entry in valueKinds.
type valueKind struct {
	name string
	valueView
	prepare func(ctx context.Context, w *orderWriter) error // before the first write; may be nil
	write   func(ctx context.Context, w *orderWriter, value int) error

	opening   []int // the values of the first steps
	clearName string
	noClear   bool // the value cannot be taken away
	clearEnds bool // nothing can be written after a clear
	bursts    bool // it is cheap enough for a burst
	sdk       bool
	connects  bool // it has a raw WebSocket
	leased    bool // the value lives only as long as that socket
	silent    bool // the socket has made its handshake before the fault, but has not said hello
	pockets   bool // it writes Away by going to the background, which needs no socket
	wishes    bool // its hellos have the state
	withdraws bool // some of its writes take access or a person's data away

	// These are set for the kinds of a rowSubject.
	rowWrites []rowWrite  // by value, from 1
	story     []orderStep // nil: the steps are random
	rule      orderRule
}

// valueView is how the values of a kind are read.
type valueView struct {
	values int                                    // how many there are besides cleared
	shows  func(w *orderWriter, value int) string // the result of read after a write
	read   func(ctx context.Context, w *orderWriter, n *node) (string, error)

	takesOver bool // read connects as the writer's endpoint, so the writer is closed first
}

var valueKinds = slices.Concat(nativeKinds, settingKinds, graphKinds, adminKinds, socketKinds, sdkKinds, rowKinds)

// rowKinds write the table that every node holds.
var rowKinds = slices.Concat(directoryKinds, profileKinds, simultaneousKinds, keyKinds, companyKinds, connectorKinds, erasureKinds, withdrawalKinds)

// calmKinds are written before the first fault.
var calmKinds = slices.Concat(simultaneousKinds, []*valueKind{cookieKind, signOutKind, erasedConnectorKind, resumedTenantKind})

// script returns the value before a fault and the steps around it. A step may write what is stored already.
func (k *valueKind) script(random *rand.Rand) (first int, steps []orderStep) {
	if first = 1; k.rowWrites != nil {
		return first, k.rowScript(random)
	}
	if !k.noClear && !k.clearEnds && !k.connects && random.IntN(3) == 0 {
		first = cleared
	}
	count := max(2+random.IntN(5)/2, len(k.opening)+1)
	for i, last := 0, first; i < count; i++ {
		s := orderStep{value: 1 + (i+1)%k.values, move: i > 0 && random.IntN(4) == 0}
		mayClear := !k.noClear && (!k.clearEnds || i == count-1)
		switch chance := random.IntN(10); {
		case i < len(k.opening):
			s.value = k.opening[i]
		case i > 0 && chance < 2:
			s.value = first
		case mayClear && (chance >= 8 || s.value == last):
			s.value = cleared
		}
		if i > 0 && random.IntN(8) == 0 {
			s.wait = between(random, 0, 1500*time.Millisecond)
		}
		steps, last = append(steps, s), s.value
	}
	return first, steps
}

// verb names a write in a history.
func (k *valueKind) verb(value int) string {
	switch {
	case k.rowWrites != nil:
		return k.rowWrites[value-1].verb
	case value == touched:
		return "activity"
	case value == cleared && k.clearName != "":
		return k.clearName
	case value == cleared:
		return "clear"
	}
	return "write"
}

type object = map[string]any

// call makes a request with the writer's token, and decodes the answer unless into is nil.
func (w *orderWriter) call(ctx context.Context, method, url string, body, into any) error {
	return w.callWith(ctx, request{method: method, token: w.token}, url, body, into)
}

func (w *orderWriter) callWith(ctx context.Context, r request, url string, body, into any) error {
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		r.json = string(text)
	}
	text, err := fetch(ctx, w.http, url, &r)
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// ownItem is a user's presence, as far as it is compared.
type ownItem struct {
	Activity    string
	Note        struct{ Content, Data string }
	OutOfOffice struct{ Message string }
	Location    struct{ PlaceID string }
}

func readItem(field func(*ownItem) string) func(context.Context, *orderWriter, *node) (string, error) {
	return func(ctx context.Context, w *orderWriter, n *node) (string, error) {
		var answer struct{ Items [1]ownItem }
		err := w.call(ctx, http.MethodGet, n.url("/v1/presence?user="+userMRI(w.user)), nil, &answer)
		return field(&answer.Items[0]), err
	}
}

// valueText is a value as a note, a message or a place.
func valueText(value int) string {
	if value == cleared {
		return ""
	}
	return "v" + strconv.Itoa(value)
}

func showsText(_ *orderWriter, value int) string { return valueText(value) }

func textView(field func(*ownItem) string) valueView {
	return valueView{values: 5, shows: showsText, read: readItem(field)}
}

// statePair is an availability and an activity.
type statePair [2]string

// The states that values stand for. The first of each list is what shows when the value is cleared.
var (
	appStates = []statePair{
		{"Offline", "Offline"}, {"Available", "Available"}, {"Busy", "InACall"}, {"Away", "Away"},
		{"DoNotDisturb", "Presenting"}, {"Busy", "InAConferenceCall"},
	}
	preferredStates = []statePair{
		{"Available", "Available"}, {"Busy", "Busy"}, {"DoNotDisturb", "DoNotDisturb"}, {"BeRightBack", "BeRightBack"}, {"Away", "Away"},
	}
	callStates = []statePair{{"Available", "Available"}, {"Busy", "InACall"}, {"Busy", "InAConferenceCall"}, {"DoNotDisturb", "Presenting"}}
)

func stateView(states []statePair) valueView {
	shows := func(w *orderWriter, value int) string {
		if value == touched {
			value = w.state
		}
		return states[value][1]
	}
	return valueView{values: len(states) - 1, shows: shows, read: readItem(func(i *ownItem) string { return i.Activity })}
}

// switchView is that of a value that is on or off.
func switchView(on, off string, read func(context.Context, *orderWriter, *node) (bool, error)) valueView {
	names := map[bool]string{true: on, false: off}
	return valueView{
		values: 1,
		shows:  func(_ *orderWriter, value int) string { return names[value != cleared] },
		read: func(ctx context.Context, w *orderWriter, n *node) (string, error) {
			is, err := read(ctx, w, n)
			return names[is], err
		},
	}
}

var (
	noteView     = textView(func(i *ownItem) string { return i.Note.Content })
	locationView = textView(func(i *ownItem) string { return i.Location.PlaceID })
	absenceView  = textView(func(i *ownItem) string { return i.OutOfOffice.Message })
	blockView    = switchView("blocked", "not blocked", func(ctx context.Context, w *orderWriter, n *node) (bool, error) {
		var answer struct{ Users []string }
		err := w.call(ctx, http.MethodGet, n.url("/v1/me/blocks"), nil, &answer)
		return len(answer.Users) > 0, err
	})
	settingsView = switchView("lastSeen off", "lastSeen on", func(ctx context.Context, w *orderWriter, n *node) (bool, error) {
		var answer struct{ LastSeen bool }
		err := w.call(ctx, http.MethodGet, n.url("/v1/me/settings"), nil, &answer)
		return !answer.LastSeen, err
	})
)

const firstBystander = 1 << 44

// bystander returns the id of a user who only is blocked or watched.
func bystander(i int) string { return userMRI(firstBystander + i) }

// publishes writes by POST /v1/publish. An empty key is left out.
func publishes(source, key string, fields func(value int) object) func(context.Context, *orderWriter, int) error {
	return func(ctx context.Context, w *orderWriter, value int) error {
		body := object{"clear": true}
		if value != cleared {
			body = fields(value)
		}
		if body["source"] = source; key != "" {
			body["key"] = key
		}
		return w.call(ctx, http.MethodPost, w.at.url("/v1/publish"), body, nil)
	}
}

func stateFields(states []statePair) func(int) object {
	return func(value int) object {
		return object{"availability": states[value][0], "activity": states[value][1], "duration": "PT1H"}
	}
}

// absence returns the fields of a calendar that shows a value as the message of an absence.
func absence(value int) object {
	day := time.Now().Truncate(24 * time.Hour) // so that the same value again changes nothing
	entry := object{"kind": "outOfOffice", "start": day.Add(-time.Hour), "end": day.Add(25 * time.Hour), "message": valueText(value)}
	return object{"entries": []object{entry}}
}

var (
	publishApp  = publishes("app", "k", stateFields(appStates))
	publishNote = publishes("note", "", func(value int) object { return object{"note": valueText(value)} })
)

// signIn makes the user Available, without which other sources do not show.
func signIn(ctx context.Context, w *orderWriter) error { return publishApp(ctx, w, 1) }

var nativeKinds = []*valueKind{
	{name: "HTTP app session", valueView: stateView(appStates), write: publishApp, bursts: true},
	{name: "HTTP note", valueView: noteView, write: publishNote, bursts: true},
	{
		name: "HTTP note's data", valueView: textView(func(i *ownItem) string { return i.Note.Data }),
		write: publishes("note", "", func(value int) object { return object{"data": valueText(value)} }),
	},
	{
		name: "HTTP preferred state", valueView: stateView(preferredStates), prepare: signIn,
		write: publishes("preferred", "", stateFields(preferredStates)),
	},
	{
		name: "HTTP call", valueView: stateView(callStates), prepare: signIn,
		write: publishes("call", "c", func(value int) object { return object{"parties": 1 + value, "presenting": value == 3} }),
	},
	{name: "HTTP calendar", valueView: absenceView, prepare: signIn, write: publishes("calendar", "", absence)},
	{
		name: "HTTP location", valueView: locationView, prepare: signIn,
		write: publishes("location", "manual", func(value int) object { return object{"locationType": "office", "placeId": valueText(value)} }),
	},
	{name: "HTTP block", valueView: blockView, write: writeBlock, clearName: "unblock", bursts: true},
	{name: "HTTP settings", valueView: settingsView, write: writeSettings, clearName: "write", bursts: true},
	{name: "HTTP note and erasure", valueView: noteView, write: noteOrErase, clearName: "erase"},
	{name: "HTTP erasure and note", valueView: noteView, write: noteOrErase, clearName: "erase", opening: []int{cleared}},
}

func putOrDelete(value int) string {
	if value == cleared {
		return http.MethodDelete
	}
	return http.MethodPut
}

func writeBlock(ctx context.Context, w *orderWriter, value int) error {
	return w.call(ctx, putOrDelete(value), w.at.url("/v1/me/blocks/"+bystander(0)), nil, nil)
}

func writeSettings(ctx context.Context, w *orderWriter, value int) error {
	return w.call(ctx, http.MethodPut, w.at.url("/v1/me/settings"), object{"lastSeen": value == cleared}, nil)
}

func noteOrErase(ctx context.Context, w *orderWriter, value int) error {
	if value != cleared {
		return publishNote(ctx, w, value)
	}
	return eraseUser(ctx, w)
}

func eraseUser(ctx context.Context, w *orderWriter) error {
	r := request{method: http.MethodDelete, token: w.shared.administrator(w.tenant)}
	return w.callWith(ctx, r, w.at.url(fmt.Sprint("/v1/users/", userMRI(w.user))), nil, nil)
}

// administrator returns the token of an application that may set a tenant's policy and erase its users.
func (r *orderRun) administrator(tenant string) string {
	roles := []string{"Presence.ReadWrite.All", "Presence.Policy.ReadWrite.All"}
	return r.cluster.issuer.sign(tenant, appNumber, object{"idtyp": "app", "roles": roles})
}
