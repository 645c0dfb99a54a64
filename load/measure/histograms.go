package measure

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Histograms are whole histograms by name, which unlike quantiles can be added. Each is
// two varints for every bucket in use: its distance from the one before, and its count.
type Histograms map[string][]byte

func pack(h *hdrhistogram.Histogram) (packed []byte) {
	last := 0
	for i, n := range h.Export().Counts {
		if n > 0 {
			packed = binary.AppendUvarint(binary.AppendUvarint(packed, uint64(i-last)), uint64(n))
			last = i
		}
	}
	return packed
}

var errDamaged = errors.New("it is damaged")

// maxCount of a bucket keeps sums from overflowing.
const maxCount = 1 << 40

// unpack adds a histogram to the buckets.
func unpack(packed []byte, buckets []int64) error {
	for len(packed) > 0 {
		distance, a := binary.Uvarint(packed)
		count, b := binary.Uvarint(packed[max(a, 0):])
		if a <= 0 || b <= 0 || distance >= uint64(len(buckets)) || count > maxCount {
			return errDamaged
		}
		packed, buckets = packed[a+b:], buckets[distance:]
		buckets[0] += int64(count)
	}
	return nil
}

// Sum gives the latencies that one recorder would have measured of all samples together.
func Sum(all ...Histograms) (Totals, error) {
	t := Totals{Quant: map[string]Quantiles{}, Bars: map[string][]Bar{}, Histograms: Histograms{}}
	sum := histogram().Export()
	for _, l := range All() {
		name, used := l.String(), false
		clear(sum.Counts)
		for _, h := range all {
			used = used || len(h[name]) > 0
			if err := unpack(h[name], sum.Counts); err != nil {
				return t, fmt.Errorf("the histogram of %s: %w", name, err)
			}
		}
		if used {
			h := hdrhistogram.Import(sum)
			t.Quant[name], t.Bars[name], t.Histograms[name] = quantiles(h), bars(h), pack(h)
		}
	}
	return t, nil
}
