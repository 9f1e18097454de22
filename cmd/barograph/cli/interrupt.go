package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
)

// MemoryLimit is the soft limit of the commands that read backups, data directories or other servers. They hold at most half
// of it.
const MemoryLimit = 400 << 20

// TransferContext prepares the process for a command that reads or sends many samples. It lowers the soft memory limit, and returns
// a context that ends at SIGINT or SIGTERM. Calling stop undoes both.
func TransferContext(memoryLimit int64) (_ context.Context, stop func()) {
	ctx, stopSignals := signalContext()
	restoreLimit := LimitMemory(memoryLimit)
	return ctx, func() {
		restoreLimit()
		stopSignals()
	}
}

// Interruptible returns a command's function whose context ends at SIGINT or SIGTERM. It then fails with the given message.
func Interruptible(run func(context.Context, Streams) error, message string) func(Streams) error {
	return func(s Streams) error {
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

// LimitMemory lowers the soft memory limit of the process until the returned function is called.
func LimitMemory(limit int64) (undo func()) {
	before := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(before, limit))
	return func() { debug.SetMemoryLimit(before) }
}
