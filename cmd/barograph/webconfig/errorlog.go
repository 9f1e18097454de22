package webconfig

import (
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
	message := strings.TrimSpace(string(p))
	failure, isHandshake := strings.CutPrefix(message, "http: TLS handshake error from ")
	client, reason, _ := strings.Cut(failure, ": ")
	switch {
	case strings.HasPrefix(message, "http: panic serving ") || strings.HasPrefix(message, "http2: panic serving "):
		l.logger.Error("An HTTP request ended in a panic; please report this", "panic", message)
	case isHandshake && reason == errPlainHTTP.Error():
		l.warn(l.plainHTTP, "Rejected a plain HTTP request, because the port serves HTTPS", "client", client)
	case isHandshake && reason != errNoHandshake.Error():
		l.metrics.failedHandshakes.Inc()
		l.warn(l.handshakes, "A TLS handshake failed", "client", client, "err", reason)
	default:
		l.logger.Debug(message)
	}
	return len(p), nil
}

// warn logs a warning, or a debug message once the limiter is exhausted.
func (l *errorLog) warn(limiter *rate.Limiter, message string, args ...any) {
	if limiter.Allow() {
		l.logger.Warn(message, args...)
	} else {
		l.logger.Debug(message, args...)
	}
}
