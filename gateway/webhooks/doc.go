// Package webhooks delivers presence changes to the receivers of subscriptions, as HTTP calls in
// the format of Microsoft Graph's change notifications.
//
//	user's actor --- the subscription ---> Notifier: attaches to its endpoint as a client does
//	                                         |  one batch at a time
//	endpoint <--- acknowledges <--- 2xx ---- | <--- sends again after 1, 2, 4 .. 30 s
//	                                         v
//	                               checked address ---> receiver
//
// It owns the calls: their format, encryption, timeouts and concurrency, and which addresses may
// be called. It never decides who may see what, and stores nothing: an unacknowledged update
// waits in the endpoint, and the subscriber's user actor stores the subscription.
//
// While a subscription lasts, its receiver gets each user's states in version order, and the
// newest state at least once. An unresponsive receiver delays other receivers for at most the
// duration of one call.
package webhooks
