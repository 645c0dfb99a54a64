package front

import "github.com/prometheus/client_golang/prometheus"

type counts struct {
	requests, tokens, connections *prometheus.CounterVec
	panics, enumeration           prometheus.Counter
	latency                       *prometheus.HistogramVec
}

func newCounts(r prometheus.Registerer) *counts {
	m := &counts{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "http_requests_total", Help: "HTTP requests by class of status.",
		}, []string{"class"}),
		tokens: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "tokens_refused_total", Help: "Tokens refused, by code.",
		}, []string{"code"}),
		connections: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "connections_refused_total",
			Help: "Connections closed unheard: too many of one address, too few open files; or not accepted for an error.",
		}, []string{"reason"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "rollcall", Name: "http_request_duration_seconds",
			Help:    "Time to answer an HTTP request, by route. For a socket or stream, the time until it is open.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"route"}),
		panics: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "http_panics_total", Help: "Requests that ended in a panic: bugs.",
		}),
		enumeration: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "enumeration_refused_total", Help: "Requests for too many different users.",
		}),
	}
	m.requests.WithLabelValues("5xx") // an alert sees a counter's first step only if it was there before
	for why := range unheard {
		m.connections.WithLabelValues(string(why))
	}
	r.MustRegister(m.requests, m.tokens, m.connections, m.panics, m.enumeration, m.latency)
	return m
}
