package remoting

import (
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/grpc/grpclog"

	"rollcall/cluster/ratelog"
)

// grpcLog writes gRPC's warnings and errors, each kind once a minute and cut:
// they may quote what an unknown client has sent.
type grpcLog struct{ warnings *ratelog.Log }

var _ grpclog.LoggerV2 = (*grpcLog)(nil)

// serials number gRPC's channels: each attempt to connect has a new one.
var serials = regexp.MustCompile(` #\d+`)

func (l *grpcLog) say(text string) {
	kind, _, _ := strings.Cut(text, ": ")
	kind = serials.ReplaceAllString(kind, "")
	if len(kind) > 40 {
		kind = kind[:40]
	}
	l.warnings.Warn(kind, "gRPC", "text", ratelog.Truncate(strings.TrimSpace(text)))
}

// V says which of gRPC's details are wanted: none.
func (*grpcLog) V(int) bool { return false }

// Infos are not wanted.
func (*grpcLog) Info(...any)          {}
func (*grpcLog) Infoln(...any)        {}
func (*grpcLog) Infof(string, ...any) {}

// Warnings and errors are of one kind: gRPC goes on after both.
func (l *grpcLog) Warning(args ...any)               { l.say(fmt.Sprint(args...)) }
func (l *grpcLog) Warningln(args ...any)             { l.say(fmt.Sprintln(args...)) }
func (l *grpcLog) Warningf(format string, a ...any)  { l.say(fmt.Sprintf(format, a...)) }
func (l *grpcLog) Error(args ...any)                 { l.say(fmt.Sprint(args...)) }
func (l *grpcLog) Errorln(args ...any)               { l.say(fmt.Sprintln(args...)) }
func (l *grpcLog) Errorf(format string, args ...any) { l.say(fmt.Sprintf(format, args...)) }

// Fatals are mistakes in how gRPC was set up: it has them only while a server's
// services are registered, before the node is ready.
func (l *grpcLog) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (l *grpcLog) Fatalln(args ...any)               { panic(fmt.Sprintln(args...)) }
func (l *grpcLog) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
