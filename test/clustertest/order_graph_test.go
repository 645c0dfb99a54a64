package clustertest

import (
	"context"
	"net/http"
	"time"
)

var graphKinds = []*valueKind{
	{
		name: "Graph presence", valueView: stateView(appStates), bursts: true,
		write: graphActions("setPresence", "clearPresence", func(value int) object {
			if value == cleared {
				return object{"sessionId": "k"}
			}
			return object{"sessionId": "k", "availability": appStates[value][0], "activity": appStates[value][1], "expirationDuration": "PT1H"}
		}),
	},
	{
		name: "Graph preferred presence", valueView: stateView(preferredStates), prepare: signIn,
		write: graphActions("setUserPreferredPresence", "clearUserPreferredPresence", func(value int) object {
			if value == cleared {
				return object{}
			}
			return object{"availability": preferredStates[value][0], "activity": preferredStates[value][1]}
		}),
	},
	{
		name: "Graph status message", valueView: noteView, bursts: true,
		write: graphActions("setStatusMessage", "setStatusMessage", func(value int) object {
			return object{"statusMessage": object{"message": object{"content": valueText(value), "contentType": "text"}}}
		}),
	},
	{
		name: "Graph location", valueView: locationView, prepare: signIn,
		write: graphActions("setManualLocation", "clearLocation", func(value int) object {
			if value == cleared {
				return object{}
			}
			return object{"workLocationType": "office", "placeId": valueText(value)}
		}),
	},
	{
		name: "Graph subscription", valueView: valueView{values: 5, shows: subscriptionEnd, read: readSubscription},
		prepare: subscribe, write: renewOrDelete, clearEnds: true, clearName: "delete",
	},
}

// graphActions writes by two actions of /me/presence.
func graphActions(set, unset string, body func(value int) object) func(context.Context, *orderWriter, int) error {
	return func(ctx context.Context, w *orderWriter, value int) error {
		if value != cleared {
			return w.call(ctx, http.MethodPost, w.at.url("/v1.0/me/presence/"+set), body(value), nil)
		}
		return goneAlready(w.call(ctx, http.MethodPost, w.at.url("/v1.0/me/presence/"+unset), body(value), nil))
	}
}

// goneAlready takes Graph's 404 to a clear for an acknowledgement: the client has been told that nothing is there.
func goneAlready(err error) error {
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	return err
}

func subscriptionEnd(w *orderWriter, value int) string {
	if value == cleared {
		return "deleted"
	}
	return w.shared.began.Add(time.Duration(30+value) * time.Minute).UTC().Format(time.RFC3339)
}

func subscribe(ctx context.Context, w *orderWriter) error {
	var answer struct{ ID string }
	err := w.call(ctx, http.MethodPost, w.at.url("/v1.0/subscriptions"), object{
		"changeType": "updated", "resource": "communications/presences/" + userGUID(w.user),
		"notificationUrl": w.shared.cluster.receiver.URL, "expirationDateTime": subscriptionEnd(w, w.first),
	}, &answer)
	w.subscription = "/v1.0/subscriptions/" + answer.ID
	return err
}

func renewOrDelete(ctx context.Context, w *orderWriter, value int) error {
	if value == cleared {
		return goneAlready(w.call(ctx, http.MethodDelete, w.at.url(w.subscription), nil, nil))
	}
	return w.call(ctx, http.MethodPatch, w.at.url(w.subscription), object{"expirationDateTime": subscriptionEnd(w, value)}, nil)
}

func readSubscription(ctx context.Context, w *orderWriter, n *node) (string, error) {
	var answer struct{ ExpirationDateTime time.Time }
	err := w.call(ctx, http.MethodGet, n.url(w.subscription), nil, &answer)
	if statusOf(err) == http.StatusNotFound {
		return subscriptionEnd(w, cleared), nil
	}
	return answer.ExpirationDateTime.UTC().Format(time.RFC3339), err
}
