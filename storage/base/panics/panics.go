package panics

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"sync"
)

// ID identifies Err in the text of another node's error.
const ID = "err-barograph-panic"

// Err is the error of a request that has panicked. A retry, or another replica, would most likely panic too.
var Err = errors.New("unexpected error, see the log of the node (" + ID + ")")

// requestLog is where the panics of one request are logged.
type requestLog struct {
	logger *slog.Logger
	about  []any
	once   sync.Once
}

type logKey struct{}

// LogTo returns the context for a request whose first panic is logged with some attributes. Its other goroutines often run into
// the same bug. Without such a context, each panic goes to the default logger.
func LogTo(ctx context.Context, logger *slog.Logger, about ...any) context.Context {
	return context.WithValue(ctx, logKey{}, &requestLog{logger: logger, about: about})
}

// Recover ends a panic, logs it, and sets *err to Err. It has to be deferred.
func Recover(ctx context.Context, err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	*err = Err

	log, ok := ctx.Value(logKey{}).(*requestLog)
	if !ok {
		log = &requestLog{logger: slog.Default()}
	}
	log.once.Do(func() {
		log.logger.With(log.about...).Error("A query panicked; please report this fault", "panic", cause, "stack", string(debug.Stack()))
	})
}

// Do calls do, and returns Err if it panics.
func Do(ctx context.Context, do func() error) (err error) {
	defer Recover(ctx, &err)
	return do()
}
