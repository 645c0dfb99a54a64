package socket

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // RFC 6455 wants it; nothing is kept secret by it
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Subprotocol is the WebSocket subprotocol that Dial requests.
const Subprotocol = "rollcall.v1.proto"

const subprotocolJSON = "rollcall.v1.json"

// Target is a node's public address.
type Target struct {
	URL  string // the http:// or https:// URL, without a trailing slash
	host string // for the Host header
	addr string // host:port
	path string // path of the WebSocket route
	tls  *tls.Config

	prefix string     // the URL's path, which precedes every route
	named  *addresses // nil if the host is an address
}

// ParseTarget parses a node's URL. secure is the TLS configuration for an https URL and may be nil.
func ParseTarget(text string, secure *tls.Config) (Target, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return Target{}, fmt.Errorf("%q is not a node's URL such as http://127.0.0.1:8080", text)
	}
	t := Target{URL: strings.TrimRight(text, "/"), host: u.Host, addr: u.Host, prefix: strings.TrimRight(u.Path, "/")}
	t.path = t.prefix + "/v1/stream"
	port := "80"
	if u.Scheme == "https" {
		port = "443"
		t.tls = secure.Clone()
		if t.tls == nil {
			t.tls = &tls.Config{MinVersion: tls.VersionTLS12}
		}
		if t.tls.ServerName == "" {
			t.tls.ServerName = u.Hostname()
		}
	}
	if u.Port() == "" {
		t.addr = net.JoinHostPort(u.Hostname(), port)
	}
	if _, err := netip.ParseAddr(u.Hostname()); err != nil {
		t.named = &addresses{host: u.Hostname(), lookUp: net.DefaultResolver.LookupNetIP}
	}
	return t, nil
}

// At returns the target with a place, such as /at/5f1c09b2, in the path of its WebSocket.
func (t Target) At(place string) Target {
	t.path = t.prefix + place + "/v1/stream"
	return t
}

// Loopback reports whether the target's host is localhost or a loopback address.
func (t Target) Loopback() bool {
	host, _, _ := net.SplitHostPort(t.addr) // ParseTarget has validated addr
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// Refused is the error returned when the server answers a handshake with an unexpected HTTP status.
type Refused struct {
	Status     int
	Code       string
	RetryAfter time.Duration
}

func (e *Refused) Error() string {
	return fmt.Sprintf("the handshake was answered %d %s", e.Status, e.Code)
}

// readBuffer is the size of a connection's read buffer, enough for a batch of about twenty items. Larger frames borrow
// a pooled buffer.
const readBuffer = 2 << 10

// Dial opens a WebSocket connection. It uses source as the local address, unless that is the zero value. ctx limits
// both connecting and the handshake. If the server refuses, the error is a *Refused.
func Dial(ctx context.Context, to Target, source netip.Addr) (*Conn, error) {
	return dialWith(ctx, to, source, Subprotocol)
}

// DialJSON is like Dial for a connection whose messages are JSON.
func DialJSON(ctx context.Context, to Target, source netip.Addr) (*Conn, error) {
	return dialWith(ctx, to, source, subprotocolJSON)
}

func dialWith(ctx context.Context, to Target, source netip.Addr, subprotocol string) (*Conn, error) {
	raw, stop, err := connect(ctx, to, source)
	if err != nil {
		return nil, err
	}
	c, err := handshake(ctx, raw, to, subprotocol)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return c, nil
}

// connect opens a TCP connection. Its I/O is aborted when ctx ends, unless the returned function was called before.
// That function returns false if ctx had already ended.
func connect(ctx context.Context, to Target, source netip.Addr) (raw net.Conn, stop func() bool, err error) {
	d := net.Dialer{Control: latePort}
	if source.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0))
	}
	if raw, err = to.dial(ctx, &d, source); err != nil {
		return nil, nil, err
	}
	return raw, context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) }), nil
}

// Transport returns one for HTTP requests to the target, which keeps so many connections. source gives the local address of each.
func (t Target) Transport(connections int, source func() netip.Addr) *http.Transport {
	return &http.Transport{
		TLSClientConfig: t.tls.Clone(), MaxIdleConnsPerHost: connections,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			raw, stop, err := connect(ctx, t, source())
			if err == nil && !stop() {
				return nil, errors.Join(ctx.Err(), raw.Close())
			}
			return raw, err
		},
	}
}

// secured performs a TLS handshake on raw if the target is https.
func secured(ctx context.Context, raw net.Conn, to Target) (net.Conn, error) {
	if to.tls == nil {
		return raw, nil
	}
	secure := tls.Client(raw, to.tls)
	return secure, secure.HandshakeContext(ctx)
}

func handshake(ctx context.Context, raw net.Conn, to Target, subprotocol string) (*Conn, error) {
	raw, err := secured(ctx, raw, to)
	if err != nil {
		return nil, err
	}
	var nonce [16]byte
	_, _ = rand.Read(nonce[:]) // never fails
	key := base64.StdEncoding.EncodeToString(nonce[:])
	request := "GET " + to.path + " HTTP/1.1\r\nHost: " + to.host + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: " + key + "\r\nSec-WebSocket-Protocol: " + subprotocol + "\r\n\r\n"
	if _, err := io.WriteString(raw, request); err != nil {
		return nil, err
	}
	r := bufio.NewReaderSize(raw, readBuffer)
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		return nil, fmt.Errorf("answer to the handshake: %w", err)
	}
	defer func() { _ = res.Body.Close() }() // frames are read from r, not from the body
	if res.StatusCode != http.StatusSwitchingProtocols {
		return nil, refused(res)
	}
	if res.Header.Get("Sec-WebSocket-Accept") != Accept(key) || res.Header.Get("Sec-WebSocket-Protocol") != subprotocol {
		return nil, fmt.Errorf("%s does not speak %s", to.URL, subprotocol)
	}
	return &Conn{raw: raw, r: r, text: subprotocol == subprotocolJSON}, nil
}

// Accept returns the Sec-WebSocket-Accept value for a handshake key.
func Accept(key string) string {
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) //nolint:gosec // as above
	return base64.StdEncoding.EncodeToString(sum[:])
}

func refused(res *http.Response) error {
	var body struct {
		Error struct {
			Code string `json:"code"`
		} `json:"error"`
	}
	text, _ := io.ReadAll(io.LimitReader(res.Body, 64<<10)) // on error, the code falls back to the HTTP status
	e := &Refused{Status: res.StatusCode, Code: "http_" + strconv.Itoa(res.StatusCode)}
	if json.Unmarshal(text, &body) == nil && body.Error.Code != "" {
		e.Code = body.Error.Code
	}
	if s, err := strconv.Atoi(res.Header.Get("Retry-After")); err == nil && s > 0 && s < 3600 {
		e.RetryAfter = time.Duration(s) * time.Second
	}
	return e
}
