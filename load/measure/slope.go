package measure

import (
	"math"
	"slices"
)

// Trend is the least-squares line through a time series.
type Trend struct {
	Level float64 // value of the line at the middle of the series
	Slope float64 // change per second
	Error float64 // standard error of Slope
}

// trendBins is the number of bins into which a series is cut before fitting; each bin contributes its median.
// Neighbouring samples, such as memory between two collections, are correlated and would make the error look too small.
const trendBins = 24

// FitTrend fits a line to values. at holds their ascending times in seconds. ok is false if there are too few values.
func FitTrend(at, values []float64) (t Trend, ok bool) {
	x, y := binned(at, values)
	n := float64(len(x))
	if n < trendBins/2 {
		return t, false
	}
	mx, my := mean(x), mean(y)
	var sxx, sxy float64
	for i := range x {
		sxx += (x[i] - mx) * (x[i] - mx)
		sxy += (x[i] - mx) * (y[i] - my)
	}
	t.Level, t.Slope = my, sxy/sxx
	var rest float64
	for i := range x {
		r := y[i] - my - t.Slope*(x[i]-mx)
		rest += r * r
	}
	t.Error = math.Sqrt(rest / (n - 2) / sxx)
	return t, true
}

// binned cuts a series into bins of equal duration and returns the midpoint and median of each.
func binned(at, values []float64) (x, y []float64) {
	if len(at) < trendBins/2 {
		return nil, nil
	}
	from, each := at[0], (at[len(at)-1]-at[0])/trendBins
	if each <= 0 {
		return nil, nil
	}
	var piece []float64
	bin := 0
	flush := func() {
		if len(piece) > 0 {
			slices.Sort(piece)
			x = append(x, from+(float64(bin)+0.5)*each)
			y = append(y, piece[len(piece)/2])
		}
		piece = piece[:0]
	}
	for i, v := range values {
		if b := min(int((at[i]-from)/each), trendBins-1); b != bin {
			flush()
			bin = b
		}
		piece = append(piece, v)
	}
	flush()
	return x, y
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

const secondsOfHour = 3600

// PerHour returns the slope in percent of Level per hour, or 0 if Level is 0.
func (t Trend) PerHour() float64 { return t.percent(t.Slope) }

// Growth returns a lower bound of the upward slope, in percent of Level per hour: the slope minus two standard errors,
// and at least 0.
func (t Trend) Growth() float64 { return max(t.percent(t.Slope-2*t.Error), 0) }

func (t Trend) percent(slope float64) float64 {
	if t.Level == 0 {
		return 0
	}
	return slope * secondsOfHour / math.Abs(t.Level) * 100
}
