package remoting

import (
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/grpc/grpclog"

	"rollcall/cluster/ratelog"
)

// grpcLog logs gRPC's warnings and errors. It logs each kind once a minute and truncates the text, which may quote data
// from an unknown client.
type grpcLog struct{ warnings *ratelog.Log }

var _ grpclog.LoggerV2 = (*grpcLog)(nil)

// serials matches gRPC's channel numbers. They differ for each connection attempt and would defeat the rate limit.
var serials = regexp.MustCompile(` #\d+`)

func (l *grpcLog) say(text string) {
	kind, _, _ := strings.Cut(text, ": ")
	kind = serials.ReplaceAllString(kind, "")
	if len(kind) > 40 {
		kind = kind[:40]
	}
	l.warnings.Warn(kind, "gRPC", "text", ratelog.Truncate(strings.TrimSpace(text)))
}

// V turns off gRPC's verbose logging.
func (*grpcLog) V(int) bool { return false }

// Info and its variants discard their messages.
func (*grpcLog) Info(...any)          {}
func (*grpcLog) Infoln(...any)        {}
func (*grpcLog) Infof(string, ...any) {}

// Warning, Error and their variants all log a warning, because gRPC continues after both.
func (l *grpcLog) Warning(args ...any)               { l.say(fmt.Sprint(args...)) }
func (l *grpcLog) Warningln(args ...any)             { l.say(fmt.Sprintln(args...)) }
func (l *grpcLog) Warningf(format string, a ...any)  { l.say(fmt.Sprintf(format, a...)) }
func (l *grpcLog) Error(args ...any)                 { l.say(fmt.Sprint(args...)) }
func (l *grpcLog) Errorln(args ...any)               { l.say(fmt.Sprintln(args...)) }
func (l *grpcLog) Errorf(format string, args ...any) { l.say(fmt.Sprintf(format, args...)) }

// Fatal and its variants panic. gRPC calls them only for mistakes in registering services, before the node is ready.
func (l *grpcLog) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (l *grpcLog) Fatalln(args ...any)               { panic(fmt.Sprintln(args...)) }
func (l *grpcLog) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
