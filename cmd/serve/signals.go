package serve

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// Signalled is a context that the first SIGTERM or SIGINT ends. By then the next
// one ends the process at once: nobody who sees that the first was heard has to
// say it three times. signal.NotifyContext has no such order.
func Signalled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGTERM, syscall.SIGINT)
	go func() { // ends with the process if not before
		<-heard
		signal.Stop(heard)
		cancel()
	}()
	return ctx
}

// hangups gets SIGHUP for the rest of the process: it must not end a node that starts or drains.
func hangups() <-chan os.Signal {
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP)
	return heard
}
