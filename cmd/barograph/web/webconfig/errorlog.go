package webconfig

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"golang.org/x/time/rate"
)

const (
	// Each kind of warning about clients is logged warningBurst times in a row at most, and then once every warningInterval.
	warningBurst    = 5
	warningInterval = 30 * time.Second
)

type errorLog struct {
	logger                             *slog.Logger
	metrics                            *metrics
	handshakes, plainHTTP, withdrawals *rate.Limiter
}

func newErrorLog(logger *slog.Logger, m *metrics) *errorLog {
	limiter := func() *rate.Limiter { return rate.NewLimiter(rate.Every(warningInterval), warningBurst) }
	return &errorLog{logger: logger, metrics: m, handshakes: limiter(), plainHTTP: limiter(), withdrawals: limiter()}
}

// Write takes one message.
func (l *errorLog) Write(p []byte) (int, error) {
	ctx, message := context.Background(), strings.TrimSpace(string(p))
	failure, isHandshake := strings.CutPrefix(message, "http: TLS handshake error from ")
	client, reason, _ := strings.Cut(failure, ": ")
	switch {
	case strings.HasPrefix(message, "http: panic serving ") || strings.HasPrefix(message, "http2: panic serving "):
		l.logger.Error("An HTTP request ended in a panic; please report this", "panic", message)
	case isHandshake && reason == errPlainHTTP.Error():
		l.logger.Log(ctx, levelWithin(l.plainHTTP), "Rejected a plain HTTP request, because the port serves HTTPS", "client", client)
	case isHandshake && reason != errNoHandshake.Error():
		l.metrics.failedHandshakes.Inc()
		l.logger.Log(ctx, levelWithin(l.handshakes), "A TLS handshake failed", "client", client, "err", reason)
	default:
		l.logger.Debug("The HTTP server reported an error", "err", message)
	}
	return len(p), nil
}

// levelWithin returns the level of a warning, which is only for debugging once the limiter is exhausted.
func levelWithin(limiter *rate.Limiter) slog.Level {
	if limiter.Allow() {
		return slog.LevelWarn
	}
	return slog.LevelDebug
}
