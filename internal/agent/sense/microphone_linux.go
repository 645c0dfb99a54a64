package sense

import (
	"bytes"
	"cmp"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jfreymuth/pulse/proto"
)

// microphone finds out whether a program records. It asks PulseAudio, or PipeWire by the same protocol. Without a sound
// server it reads the state of ALSA's capture devices.
type microphone struct {
	cards  string   // ALSA's folder in procfs
	conn   net.Conn // nil while disconnected
	server *proto.Client
}

// inUse reports whether a program records, and returns the means by which that was sensed.
func (m *microphone) inUse() (bool, string) {
	if m.conn != nil || m.connect() {
		recording, err := m.recording()
		if err == nil {
			return recording, "PulseAudio or PipeWire"
		}
		m.close()
	}
	cards := os.DirFS(m.cards)
	devices, _ := fs.Glob(cards, "card*/pcm*c/sub*/status") // Glob fails only for an invalid pattern
	if len(devices) == 0 {
		return false, ""
	}
	return slices.ContainsFunc(devices, func(name string) bool {
		status, _ := fs.ReadFile(cards, name) // the read fails for an unplugged device, which is not recording
		return bytes.Contains(status, []byte("state: RUNNING"))
	}), "ALSA"
}

// connect connects to the sound server on this computer, and reports whether it could. It does not use proto.Connect,
// whose client panics if the server hangs up before a callback is set.
func (m *microphone) connect() bool {
	socket := strings.TrimPrefix(os.Getenv("PULSE_SERVER"), "unix:")
	if dir := os.Getenv("XDG_RUNTIME_DIR"); !filepath.IsAbs(socket) {
		if dir == "" {
			return false
		}
		socket = filepath.Join(dir, "pulse", "native")
	}
	conn, err := net.DialTimeout("unix", socket, answerTimeout)
	if err != nil {
		return false
	}
	m.conn, m.server = conn, &proto.Client{Callback: func(any) {}}
	m.server.SetTimeout(answerTimeout)
	m.server.Open(conn)
	config, _ := os.UserConfigDir() // after an error, reading the cookie fails below
	cookie, err := os.ReadFile(cmp.Or(os.Getenv("PULSE_COOKIE"), filepath.Join(config, "pulse", "cookie")))
	if err != nil {
		cookie = make([]byte, 256) // PipeWire accepts any cookie
	}
	var reply proto.AuthReply
	if m.server.Request(&proto.Auth{Version: m.server.Version(), Cookie: cookie}, &reply) != nil {
		m.close()
		return false
	}
	m.server.SetVersion(reply.Version)
	return true
}

// recording reports whether a program's stream records from a source other than the monitor of an output.
func (m *microphone) recording() (bool, error) {
	var streams proto.GetSourceOutputInfoListReply
	if err := m.server.Request(&proto.GetSourceOutputInfoList{}, &streams); err != nil {
		return false, err
	}
	if streams = slices.DeleteFunc(streams, isNoRecording); len(streams) == 0 {
		return false, nil
	}
	var sources proto.GetSourceInfoListReply
	if err := m.server.Request(&proto.GetSourceInfoList{}, &sources); err != nil {
		return false, err
	}
	for _, source := range sources {
		isMonitor := source.MonitorSourceIndex != proto.Undefined
		reads := func(s *proto.GetSourceOutputInfoReply) bool { return s.SourceIndex == source.SourceIndex }
		if !isMonitor && slices.ContainsFunc(streams, reads) {
			return true, nil
		}
	}
	return false, nil
}

// isNoRecording reports whether a stream is paused, feeds the level meter of a mixer, or belongs to a filter of the
// sound server such as its echo canceller.
func isNoRecording(s *proto.GetSourceOutputInfoReply) bool {
	set := func(property string) bool { return string(s.Properties[property]) == "true\x00" }
	return s.Corked || s.ClientIndex == proto.Undefined || s.ResampleMethod == "peaks" ||
		set("stream.monitor") || set("resample.peaks") || set("node.passive") || set("node.virtual")
}

func (m *microphone) close() {
	if m.conn != nil {
		_ = m.conn.Close() // nothing is buffered
		m.conn = nil
	}
}
