package messages

import "time"

// WebSocket close codes of the native protocol, in addition to those of RFC 6455.
const (
	CloseToken      uint16 = 4401
	CloseForbidden  uint16 = 4403
	CloseSlow       uint16 = 4408
	CloseSuperseded uint16 = 4409
	CloseRate       uint16 = 4429
	CloseGoingAway  uint16 = 4503
)

// Reconnect specifies whether and when a client should reconnect after a close code.
type Reconnect uint8

// The values of Reconnect. ReconnectLater means after the usual back-off, and also applies to codes that are not in
// [CloseCodes].
const (
	ReconnectLater Reconnect = iota
	ReconnectNever
	ReconnectFixed // after the client has been fixed; a plain retry fails in the same way
	ReconnectToken // with a new token
	ReconnectWait  // after CloseWait
)

// CloseWait is the delay before reconnecting for [ReconnectWait].
const CloseWait = 30 * time.Second

// CloseCode describes how a client should react to a close code.
type CloseCode struct {
	Reconnect Reconnect
	Advice    string // for the client's developer; may be empty
}

// CloseCodes describes the close codes that are listed in docs/protocol.md.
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
