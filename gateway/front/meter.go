package front

import (
	"io"
	"net/http"

	"rollcall/gateway/usage"
)

// Metered gives each request a usage.Meter in its context. It goes around Wrap, which counts the answer.
func (f *Front) Metered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m := new(usage.Meter)
		f.InitMeter(m, r)
		defer m.Close()
		r = r.WithContext(usage.With(r.Context(), m))
		if r.Body != http.NoBody {
			r.Body = meteredBody{r.Body, m}
		}
		next.ServeHTTP(w, r)
	})
}

// InitMeter prepares the meter of a request, or of a connection that outlives it.
func (f *Front) InitMeter(m *usage.Meter, r *http.Request) { m.Init(f.Usage, source64(r.RemoteAddr)) }

type meteredBody struct {
	io.ReadCloser
	meter *usage.Meter
}

func (b meteredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.meter.Add(usage.Bytes, n)
	return n, err
}
