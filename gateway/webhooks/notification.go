package webhooks

import (
	"encoding/json"
	"time"

	"rollcall/actors"
	"rollcall/presence"
)

// collection is Graph's changeNotificationCollection.
type collection struct {
	Value  []notification `json:"value"`
	Tokens []string       `json:"validationTokens,omitzero"` // empty where data goes along: nodes have no key that receivers know
}

// notification is Graph's changeNotification, of a change or of the subscription itself.
type notification struct {
	ID           string        `json:"id,omitempty"`
	Subscription string        `json:"subscriptionId"`
	Expires      string        `json:"subscriptionExpirationDateTime"`
	ClientState  string        `json:"clientState,omitempty"`
	Event        string        `json:"lifecycleEvent,omitempty"`
	Change       string        `json:"changeType,omitempty"`
	Resource     string        `json:"resource,omitempty"`
	Data         *resourceData `json:"resourceData,omitempty"`
	Tenant       string        `json:"tenantId"`
	Organization string        `json:"organizationId,omitempty"`
	Content      *encrypted    `json:"encryptedContent,omitempty"`
}

type resourceData struct {
	Name         string `json:"@odata.id"`
	Type         string `json:"@odata.type"`
	ID           string `json:"id"`
	UserName     string `json:"userName,omitempty"`     // not Graph's
	Availability string `json:"availability,omitempty"` // in encrypted content only
	Activity     string `json:"activity,omitempty"`
}

// Moment is how Graph writes a time.
func Moment(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.0000000Z")
}

func head(h *actors.HostedSubscription) notification {
	tenant := h.Key.User.Tenant.String()
	return notification{
		Subscription: h.ID, Expires: Moment(h.Expires), ClientState: subscriptionOf(h).ClientState, Tenant: tenant,
	}
}

func subscriptionOf(h *actors.HostedSubscription) *presence.Subscription {
	return h.Value.(presence.Watch).Subscription
}

// changes are the notifications of some updates.
func changes(h *actors.HostedSubscription, updates []*actors.Update, names map[presence.UserID]string) ([]byte, error) {
	var c collection
	lock, err := newEncrypter(subscriptionOf(h))
	if err != nil {
		return nil, err
	}
	if lock != nil {
		c.Tokens = []string{}
	}
	for _, u := range updates {
		id, ok := u.Publisher.GUID()
		if !ok {
			continue // nobody can subscribe to one
		}
		n := head(h)
		n.ID, n.Change, n.Resource, n.Organization = u.Version.String()+"_"+id, "updated", "communications/presences/"+id, n.Tenant
		n.Data = &resourceData{Name: "users/" + id + "/presence", Type: "#microsoft.graph.presence", ID: id, UserName: names[u.Publisher]}
		if lock != nil {
			full := *n.Data
			full.Availability, full.Activity = u.State.Availability.String(), u.State.Activity.String()
			if n.Content, err = lock.encrypt(full); err != nil {
				return nil, err
			}
		}
		c.Value = append(c.Value, n)
	}
	return json.Marshal(c)
}

// Graph's lifecycle events that there are here.
const (
	reauthorize = "reauthorizationRequired"
	removed     = "subscriptionRemoved"
)

func lifecycle(h *actors.HostedSubscription, event string) ([]byte, error) {
	n := head(h)
	n.Event = event
	return json.Marshal(collection{Value: []notification{n}})
}
