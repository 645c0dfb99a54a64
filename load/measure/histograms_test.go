package measure

import "testing"

func FuzzSum(f *testing.F) {
	f.Add([]byte{5, 1, 200, 3, 9})
	f.Add([]byte{255, 255, 127, 1})
	f.Add([]byte{0, 0})
	f.Fuzz(func(t *testing.T, packed []byte) {
		h := Histograms{"acked": packed}
		once, err := Sum(h)
		if err != nil {
			return
		}
		twice, err := Sum(h, h)
		if a, b := once.Quant["acked"], twice.Quant["acked"]; err != nil || b.Count != 2*a.Count || b.Max != a.Max {
			t.Errorf("once %+v, twice %+v, %v", a, b, err)
		}
	})
}
