package actors

import (
	"google.golang.org/protobuf/proto"

	"rollcall/messages"
)

// SurveyProtocol is the first version of the protocol between nodes with the messages of
// operator.proto. An older member drops them without an answer.
const SurveyProtocol = 4

// Surveys answers what other nodes ask about this one. It must not block.
type Surveys func(m *messages.Survey, reply func(proto.Message))

// ServeSurveys is called once, before the node joins others.
func (s *System) ServeSurveys(serve Surveys) { s.surveys.Store(&serve) }

func (s *System) onSurvey(m *messages.Survey, reply func(proto.Message)) {
	serve := s.surveys.Load()
	if serve == nil {
		reply(messages.StatusOf(messages.ErrClosing))
		return
	}
	(*serve)(m, reply)
}
