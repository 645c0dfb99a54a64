// Package connectorcmd has the commands that run connectors and show their status, and the command that shows how a
// calendar file counts for presence.
package connectorcmd
