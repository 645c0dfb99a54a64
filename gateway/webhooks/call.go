package webhooks

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"
)

const (
	// callTime bounds one call, the answer included.
	callTime = 10 * time.Second
	// placeTime bounds the waiting for a place before it.
	placeTime = 20 * time.Second
	// maxAnswer is how much of an answer is read.
	maxAnswer = 4 << 10
)

// answered is what a receiver said.
type answered struct {
	status int
	media  string
	body   string
}

// call posts to a receiver. An error means that it has not answered. The end of ctx ends
// the waiting for a place. A call that has begun is waited for, since another node may have
// the next one to make, unless the receiver has not answered the last call either.
func (n *Notifier) call(ctx context.Context, to *url.URL, media string, body []byte) (answered, error) {
	r := n.slots.acquire(to.Host)
	defer n.slots.release(to.Host)
	waiting, stop := context.WithTimeout(ctx, placeTime)
	leave, silent, err := n.slots.enter(waiting, r)
	stop()
	if err != nil {
		return answered{}, errors.New("the node has too many calls under way")
	}
	if !silent {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	a, err := n.post(ctx, to, media, body)
	leave(err == nil)
	return a, err
}

func (n *Notifier) post(ctx context.Context, to *url.URL, media string, body []byte) (a answered, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), bytes.NewReader(body))
	if err != nil {
		return a, reason(err)
	}
	req.Header.Set("Content-Type", media)
	req.Header.Set("User-Agent", "rollcall")
	res, err := n.client.Do(req)
	if err != nil {
		return a, reason(err)
	}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	_ = res.Body.Close() // whatever more there is does not matter
	if err != nil {
		return a, reason(err)
	}
	media, _, _ = mime.ParseMediaType(res.Header.Get("Content-Type")) // "" is none
	return answered{res.StatusCode, media, string(text)}, nil
}

// ask posts the validation request, to a receiver that is just starting up to three times.
func (n *Notifier) ask(ctx context.Context, to *url.URL) (a answered, err error) {
	for wait := time.Second; ; wait *= 2 {
		a, err = n.call(ctx, to, "text/plain; charset=utf-8", nil)
		if !errors.Is(err, syscall.ECONNREFUSED) || wait > 2*time.Second {
			return a, err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return a, err
		}
	}
}

// Validate asks whoever answers at an address whether it wants to be told, as Graph does:
// it must give back the text that is in the query. The error's text is for the subscriber.
func (n *Notifier) Validate(ctx context.Context, address string) error {
	to, err := n.addresses.check(address)
	if err != nil {
		return err
	}
	token := rand.Text()
	query := "validationToken=" + token
	if to.RawQuery != "" {
		query = to.RawQuery + "&" + query
	}
	to.RawQuery = query
	a, err := n.ask(ctx, to)
	switch {
	case err != nil:
		n.log.Info("a receiver was not validated", "host", to.Host, "reason", err)
		if e, ok := errors.AsType[*callError](err); ok {
			return errors.New(e.summary)
		}
		return err
	case a.status != http.StatusOK:
		return fmt.Errorf("answered the validation request with status %d, not 200", a.status)
	case a.media != "text/plain":
		return errors.New("answered the validation request without Content-Type: text/plain")
	case strings.TrimSpace(a.body) != token:
		return errors.New("did not answer the validation request with the validationToken of its query alone")
	}
	return nil
}
