package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
)

// clientMemoryLimit is the soft limit of the commands that read backups, data directories or other servers. They hold at most half
// of it.
const clientMemoryLimit = 400 << 20

// transferContext prepares the process for a command that reads or sends many samples. It lowers the soft memory limit, and returns
// a context that ends at SIGINT or SIGTERM. Calling stop undoes both.
func transferContext(memoryLimit int64) (_ context.Context, stop func()) {
	ctx, stopSignals := signalContext()
	restoreLimit := limitMemory(memoryLimit)
	return ctx, func() {
		restoreLimit()
		stopSignals()
	}
}

// interruptible returns a command's function whose context ends at SIGINT or SIGTERM. It then fails with the given message.
func interruptible(run func(context.Context, streams) error, message string) func(streams) error {
	return func(s streams) error {
		ctx, stop := signalContext()
		defer stop()

		err := run(ctx, s)
		if err != nil && ctx.Err() != nil {
			return errors.New(message)
		}
		return err
	}
}

func signalContext() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
}

// limitMemory lowers the soft memory limit of the process until the returned function is called.
func limitMemory(limit int64) (undo func()) {
	before := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(before, limit))
	return func() { debug.SetMemoryLimit(before) }
}
