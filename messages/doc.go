// Package messages defines the protobuf messages that are stored and sent, their conversions to and from the types of
// package presence, and the error codes of all APIs.
//
// Functions named From, such as [FromState], convert a value to a message. Functions named To convert it back. [Item]
// and [ProtoItem] give a state the form that clients receive, and [ErrorOf] does the same for an error.
//
// The package does no I/O. Field numbers are never reused, so that data and messages of older releases stay readable.
package messages
