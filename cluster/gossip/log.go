package gossip

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// repeatAfter is the shortest time between two equal warnings in the log: there may be one for each packet.
	repeatAfter = 10 * time.Second
	// maxWarnings is how many warnings are remembered; memberlist has fewer.
	maxWarnings = 256
)

// newMemberlistLogger passes memberlist's messages to l. Its errors become warnings, since they are about unreachable
// peers. If a member dies because of that, Pool logs it.
func newMemberlistLogger(l *slog.Logger, keyMismatches prometheus.Counter, observe func(message string)) *log.Logger {
	w := &logWriter{log: l, keyMismatches: keyMismatches, observe: observe}
	w.mu.said = map[string]said{}
	return log.New(w, "", 0)
}

type logWriter struct {
	log           *slog.Logger
	keyMismatches prometheus.Counter
	observe       func(message string)
	mu            struct {
		sync.Mutex
		said map[string]said // by the constant part of a warning
	}
}

type said struct {
	at      time.Time
	skipped int // since the last time
}

func (w *logWriter) Write(line []byte) (int, error) {
	text := bytes.TrimSpace(line)
	level := slog.LevelDebug
	if rest, ok := bytes.CutPrefix(text, []byte("[ERR]")); ok {
		text, level = rest, slog.LevelWarn
	} else if i := bytes.IndexByte(text, ']'); bytes.HasPrefix(text, []byte("[")) && i > 0 {
		text = text[i+1:]
	}
	message := string(bytes.TrimPrefix(bytes.TrimSpace(text), []byte("memberlist: ")))
	w.observe(message)
	isRefusal := strings.Contains(message, errStranger.Error()) || strings.Contains(message, errUnreported.Error())
	isShutdown := strings.Contains(message, net.ErrClosed.Error())
	if level == slog.LevelDebug || isShutdown || isRefusal { // A stranger is logged once.
		w.log.Debug("gossip", "message", message)
		return len(line), nil
	}
	attrs := []any{"message", message}
	if words, ok := mismatch(message); ok {
		w.keyMismatches.Inc()
		_, from, _ := strings.Cut(message, "from=")
		attrs = []any{"from", from, "reason", words}
	}
	if skipped, due := w.due(message, time.Now()); due {
		if skipped > 0 {
			attrs = append(attrs, "skipped", skipped)
		}
		w.log.Log(context.Background(), level, "gossip", attrs...)
	}
	return len(line), nil
}

// due reports whether a warning should be logged now, and how many similar ones were skipped since the last one.
func (w *logWriter) due(message string, now time.Time) (skipped int, ok bool) {
	key, _, _ := strings.Cut(message, ":")
	w.mu.Lock()
	defer w.mu.Unlock()
	last, known := w.mu.said[key]
	if known && now.Sub(last.at) < repeatAfter {
		last.skipped++
		w.mu.said[key] = last
		return 0, false
	}
	if !known && len(w.mu.said) >= maxWarnings {
		clear(w.mu.said)
	}
	w.mu.said[key] = said{at: now}
	return last.skipped, true
}
