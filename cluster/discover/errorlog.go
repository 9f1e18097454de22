package discover

import (
	"context"
	"log/slog"
)

// refreshFailedMessage is what Prometheus' package refresh logs instead of sending an update.
const refreshFailedMessage = "Unable to refresh target groups"

// errorLog is the log handler of a discovery. It passes errors on to its health, since the libraries report them nowhere else.
type errorLog struct {
	next   slog.Handler
	health *health
}

// Enabled implements slog.Handler.
func (l errorLog) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelError || l.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (l errorLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelError {
		return l.next.Handle(ctx, r)
	}

	reason := r.Message
	redacted := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for attr := range r.Attrs {
		if attr.Key == "err" || attr.Key == "error" {
			reason = attr.Value.String()
			attr.Value = slog.StringValue(l.health.describe(reason))
		}
		redacted.AddAttrs(attr)
	}

	kind := partialError
	if r.Message == refreshFailedMessage {
		kind = refreshError
	}
	l.health.failed(kind, reason)

	if !l.next.Enabled(ctx, r.Level) {
		return nil
	}
	return l.next.Handle(ctx, redacted)
}

// WithAttrs implements slog.Handler.
func (l errorLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorLog{l.next.WithAttrs(attrs), l.health}
}

// WithGroup implements slog.Handler.
func (l errorLog) WithGroup(name string) slog.Handler {
	return errorLog{l.next.WithGroup(name), l.health}
}
