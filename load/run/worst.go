package run

import (
	"rollcall/load/measure"
	"rollcall/load/report"
)

// worstMoments sets the bystanders' highest p99 of one moment: of the whole run, and of each period.
func worstMoments(o *report.Outcome) {
	for i := range o.Series {
		m := &o.Series[i]
		q, ok := m.Latencies[measure.Bystanders.String()]
		if !ok {
			continue
		}
		for _, name := range append(periods(m, o.Faults), "worst") {
			o.Values["bystanders."+name] = max(o.Values["bystanders."+name], q.P99)
		}
	}
}

// periods names the periods in which a moment ends. A return lasts until the next fault.
func periods(m *report.Moment, faults []report.Fault) (names []string) {
	if m.Phase == Connecting.String() || m.Waiting > 0 || logins(m) > 0 {
		names = append(names, "logins")
	}
	returned := false
	for _, f := range faults {
		switch {
		case m.T <= f.At:
		case f.Returning == 0 || m.T <= f.Returning:
			return append(names, "fault")
		default:
			returned = true
		}
	}
	if returned {
		names = append(names, "return")
	}
	return names
}

func logins(m *report.Moment) float64 { return float64(m.Latencies[measure.Ready.String()].Count) }

// loginWindow is the number of moments over which the login rate is averaged.
const loginWindow = 5

// loginRates sets the highest login rate, and the lowest as a share of it. A window counts for
// the lowest only if a second's logins at the highest rate still wait at its end: otherwise
// the arrivals have limited the rate, not the nodes.
func loginRates(o *report.Outcome) {
	var peak float64
	rates := make([]float64, len(o.Series))
	first := -1 // the first moment with a login, begun or ended
	for i := range o.Series {
		if first < 0 && (o.Series[i].Waiting > 0 || logins(&o.Series[i]) > 0) {
			first = i
		}
		var n, seconds float64
		for j := max(i+1-loginWindow, 0); j <= i; j++ {
			n, seconds = n+logins(&o.Series[j]), seconds+o.Series[j].Seconds
		}
		rates[i] = n / max(seconds, 1)
		peak = max(peak, rates[i])
	}
	if peak == 0 {
		return
	}
	worst := peak
	for i := first + loginWindow; i < len(rates); i++ { // logins may begin late in the first moment
		if float64(o.Series[i].Waiting) >= peak {
			worst = min(worst, rates[i])
		}
	}
	o.Values["ready.peak_rate"], o.Values["ready.worst_share"] = peak, worst/peak
}
