package agent

import (
	"rollcall/internal/agent/rules"
	"rollcall/internal/agent/sense"
)

// Connection is the state of the agent's connection to the cluster.
type Connection string

// The states of the connection. The agent keeps trying by itself in all but SignInNeeded.
const (
	Connecting   Connection = "connecting"
	Connected    Connection = "connected"
	SignInNeeded Connection = "sign-in needed"
)

// Status is what an agent says about itself. It holds no secret and no time.
type Status struct {
	Running    bool        `json:"running"`
	Server     string      `json:"server,omitempty"`
	User       string      `json:"user,omitempty"`
	Connection Connection  `json:"connection,omitempty"`
	Problem    string      `json:"problem,omitempty"` // why the agent is not connected, or cannot publish
	Desktop    rules.State `json:"desktop,omitempty"`
	Means      sense.Means `json:"means"`
	Microphone bool        `json:"microphone"` // the person has opted in to sensing the microphone
}

// LoginCommand returns the command with which the person signs in.
func (s Status) LoginCommand() string {
	if s.Server == "" {
		return "rollcall agent login ADDRESS"
	}
	return "rollcall agent login"
}

// NoInputAdvice explains what happens on a desktop that does not tell its idle time.
const NoInputAdvice = "this desktop does not tell when it is used, so you fade to away some minutes after each unlock"
