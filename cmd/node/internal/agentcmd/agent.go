// Package agentcmd implements rollcall agent and its subcommands. It reads flags and prints results; the work is done
// by rollcall/internal/agent.
package agentcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"

	"github.com/alecthomas/kong"

	"rollcall/cmd/internal/display"
	"rollcall/internal/agent"
	"rollcall/internal/agent/account"
	"rollcall/internal/agent/autostart"
)

// Command lists the subcommands for kong.
type Command struct {
	Start     Run       `cmd:"" name:"run" default:"withargs" help:"Run the agent in the foreground. This is what agent does without a subcommand." example:"agent run --microphone"`
	Login     Login     `cmd:"" help:"Sign in, with a code in the browser or with a personal key." example:"agent login presence.example.com"`
	Logout    Logout    `cmd:"" help:"Delete the sign-in from this computer." example:"agent logout"`
	Install   Install   `cmd:"" help:"Start the agent now and at each login to the desktop." example:"agent install"`
	Uninstall Uninstall `cmd:"" help:"Stop the agent, and no longer start it at login." example:"agent uninstall"`
	Status    Status    `cmd:"" help:"Show whether the agent is connected, what it senses, and by which means." example:"agent status"`
}

// Place holds the flag that all subcommands have.
type Place struct {
	Dir string `type:"path" env:"ROLLCALL_AGENT_DIR" placeholder:"DIR" help:"Folder for the sign-in and the status. Default: one in your home folder."`
}

func (p Place) folder() (agent.Folder, error) {
	if p.Dir == "" {
		return agent.DefaultFolder()
	}
	dir, err := filepath.Abs(p.Dir)
	return agent.Folder(dir), err
}

// Sensing holds the flags that say what the agent may sense.
type Sensing struct {
	Microphone bool `help:"Show you as in a call while any program uses a microphone. Nothing is recorded, and the program is not named."`
}

// Run is the command that runs the agent.
type Run struct {
	Place      `embed:""`
	Sensing    `embed:""`
	Background bool `help:"Run as at login: replace an agent that is already running, and on Windows close the console."`
}

func (c *Run) Run(ctx context.Context, k *kong.Context) error {
	folder, err := c.folder()
	if err != nil {
		return err
	}
	if c.Background {
		autostart.CloseConsole()
		if err := folder.Stop(ctx); err != nil {
			return err
		}
	}
	// The agent mostly waits. With one thread for Go code, each event wakes only one, and the heap stays small.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	debug.FreeOSMemory()
	releaseProgramPages()
	log := slog.New(slog.NewTextHandler(k.Stderr, nil))
	err = agent.Run(ctx, agent.Config{Folder: folder, Microphone: c.Microphone, Interval: agent.Interval, Log: log})
	if errors.Is(err, agent.ErrRunning) {
		return fmt.Errorf("%w: see rollcall agent status, or stop it with rollcall agent uninstall", err)
	}
	return withLoginAdvice(err)
}

func withLoginAdvice(err error) error {
	if errors.Is(err, account.ErrSignedOut) {
		return fmt.Errorf("%w: run rollcall agent login ADDRESS, with the address of Rollcall's page", err)
	}
	return err
}

// Install is the command that makes the agent start at login.
type Install struct {
	Place   `embed:""`
	Sensing `embed:""`
	Now     bool `default:"true" negatable:"" help:"Also start the agent now."`
}

func (c *Install) Run(ctx context.Context, k *kong.Context) error {
	folder, err := c.folder()
	if err != nil {
		return err
	}
	if _, err := folder.Accounts().Load(); err != nil {
		return withLoginAdvice(err)
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	command := []string{program, "agent", "run", "--background"}
	if c.Dir != "" {
		command = append(command, "--dir", string(folder))
	}
	if c.Microphone {
		command = append(command, "--microphone")
	}
	place, err := autostart.Install(command)
	if err != nil {
		return err
	}
	display.Line(k.Stdout, "The agent starts at each login, from %s.", place)
	if !c.Now {
		return nil
	}
	if err := folder.Stop(ctx); err != nil {
		return err
	}
	if err := autostart.Start(command); err != nil {
		return err
	}
	display.Line(k.Stdout, "It has been started; see rollcall agent status.")
	return nil
}

// Uninstall is the command that undoes Install.
type Uninstall struct {
	Place `embed:""`
}

func (c *Uninstall) Run(ctx context.Context, k *kong.Context) error {
	folder, err := c.folder()
	if err != nil {
		return err
	}
	if err := errors.Join(autostart.Uninstall(), folder.Stop(ctx)); err != nil {
		return err
	}
	display.Line(k.Stdout, "The agent is stopped, and does not start at login. To delete its sign-in too, run rollcall agent logout.")
	return nil
}
