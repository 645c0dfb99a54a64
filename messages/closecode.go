package messages

import "time"

// Codes of the native protocol with which a node closes a connection, beside those of RFC 6455.
const (
	CloseToken      uint16 = 4401
	CloseForbidden  uint16 = 4403
	CloseSlow       uint16 = 4408
	CloseSuperseded uint16 = 4409
	CloseRate       uint16 = 4429
	CloseGoingAway  uint16 = 4503
)

// Reconnect says when a client connects again after a close code.
type Reconnect uint8

// ReconnectLater, with the usual back-off, is also for codes that are not in CloseCodes.
const (
	ReconnectLater Reconnect = iota
	ReconnectNever
	ReconnectFixed // when the client has been corrected: the same again has the same end
	ReconnectToken // with a new token
	ReconnectWait  // after CloseWait
)

// CloseWait is the pause after ReconnectWait.
const CloseWait = 30 * time.Second

// CloseCode is what a close code means to a client.
type CloseCode struct {
	Reconnect Reconnect
	Advice    string // for the client's developer; may be empty
}

// CloseCodes are those of docs/protocol.md.
var CloseCodes = map[uint16]CloseCode{
	1000:            {ReconnectNever, "signed out"},
	1002:            {ReconnectFixed, "this client and the node do not understand each other"},
	1003:            {ReconnectFixed, "this client and the node do not understand each other"},
	1007:            {ReconnectFixed, "this client and the node do not understand each other"},
	1008:            {ReconnectFixed, "this client broke a rule of the protocol"},
	1009:            {ReconnectFixed, "a message was larger than the node takes"},
	1011:            {ReconnectLater, ""},
	CloseToken:      {ReconnectToken, "the token is not valid, supply a new one"},
	CloseForbidden:  {ReconnectNever, "the token does not allow this, ask for one with the right scopes"},
	CloseSlow:       {ReconnectLater, ""},
	CloseSuperseded: {ReconnectNever, "the same endpoint id connected elsewhere, give each process its own"},
	CloseRate:       {ReconnectWait, "a limit was reached"},
	CloseGoingAway:  {ReconnectLater, ""},
}
