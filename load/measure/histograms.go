package measure

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Histograms holds encoded histograms by name. Unlike quantiles, histograms can be added up. Each non-empty bucket is
// encoded as two varints: its distance from the previous one, and its count.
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

// maxCount limits the count of a decoded bucket, so that sums cannot overflow.
const maxCount = 1 << 40

// unpack decodes a histogram and adds its counts to buckets.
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

// Sum adds up histograms. The result is the same as if one recorder had measured all samples.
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
