package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// repeatAfter is the shortest time between two equal warnings or errors in the log. Raft repeats them several times
	// a second while a peer is unreachable.
	repeatAfter = time.Minute
	// maxMessages is how many messages are remembered; Raft has fewer.
	maxMessages = 256
)

// usual has the levels for messages that are normal when a node starts, joins, stops or is unreachable. Raft logs them
// as warnings or errors, though nothing is wrong with this node.
var usual = map[string]slog.Level{
	"no known peers, aborting election":                 slog.LevelInfo, // The node waits until it is added to the cluster.
	"heartbeat timeout reached, starting election":      slog.LevelInfo,
	"rejecting pre-vote request since we have a leader": slog.LevelInfo,
	"peer has newer term, stopping replication":         slog.LevelInfo, // There is another leader now.
	"appendEntries rejected, sending older logs":        slog.LevelInfo, // The other node is new or was unreachable.

	"failed to appendEntries to":              slog.LevelWarn,
	"failed to heartbeat to":                  slog.LevelWarn,
	"failed to make requestVote RPC":          slog.LevelWarn,
	"failed to start pipeline replication to": slog.LevelWarn,
	"failed to pipeline appendEntries":        slog.LevelWarn,
	"failed to send snapshot to":              slog.LevelWarn,
	"failed to decode incoming command":       slog.LevelWarn, // The other end has closed the connection,
	"failed to flush response":                slog.LevelWarn, // here too.
}

// sink passes Raft's messages to slog.
type sink struct {
	log *slog.Logger
	mu  struct {
		sync.Mutex
		said map[string]said // by message
	}
}

type said struct {
	at      time.Time
	skipped int // since the last time
}

func newLogger(log *slog.Logger) hclog.Logger {
	s := &sink{log: log}
	s.mu.said = map[string]said{}
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(s)
	return l
}

// Accept implements hclog.SinkAdapter.
func (s *sink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := levelOf(level, msg, args)
	ctx := context.Background()
	// A node that shuts down closes its listener and connections, and cancels its dials.
	if !s.log.Enabled(ctx, to) || about(args, net.ErrClosed) || about(args, context.Canceled) {
		return
	}
	now := time.Now()
	skipped, ok := 0, true
	if level >= hclog.Warn {
		skipped, ok = s.due(msg, now)
	}
	if !ok {
		return
	}
	var from [1]uintptr
	runtime.Callers(4, from[:]) // The caller of hclog.
	record := slog.NewRecord(now, to, msg, from[0])
	for i := 0; i+1 < len(args); i += 2 {
		record.AddAttrs(slog.Any(fmt.Sprint(args[i]), value(args[i+1])))
	}
	if skipped > 0 {
		record.AddAttrs(slog.Int("skipped", skipped))
	}
	_ = s.log.Handler().Handle(ctx, record) // slog ignores the error too.
}

func levelOf(level hclog.Level, msg string, args []any) slog.Level {
	if to, ok := usual[msg]; ok {
		if about(args, io.EOF) || about(args, raft.ErrTransportShutdown) { // After a crash, the next attempt warns.
			return slog.LevelDebug
		}
		return to
	}
	switch {
	case level <= hclog.Debug:
		return slog.LevelDebug
	case level == hclog.Info:
		return slog.LevelInfo
	case level == hclog.Warn && about(args, raft.ErrLogNotFound): // A node that is new or was unreachable gets a snapshot instead.
		return slog.LevelInfo
	case level == hclog.Warn:
		return slog.LevelWarn
	}
	return slog.LevelError
}

// about reports whether the arguments of a message include this error.
func about(args []any, target error) bool {
	return slices.ContainsFunc(args, func(v any) bool {
		err, ok := v.(error)
		return ok && errors.Is(err, target)
	})
}

// due reports whether msg should be logged now, and how often it was skipped since the last time.
func (s *sink) due(msg string, now time.Time) (skipped int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known := s.mu.said[msg]
	if known && now.Sub(last.at) < repeatAfter {
		last.skipped++
		s.mu.said[msg] = last
		return 0, false
	}
	if !known && len(s.mu.said) >= maxMessages {
		clear(s.mu.said)
	}
	s.mu.said[msg] = said{at: now}
	return last.skipped, true
}

func value(v any) any {
	switch v := v.(type) {
	case hclog.Format:
		if format, ok := v[0].(string); ok {
			return fmt.Sprintf(format, v[1:]...)
		}
		return fmt.Sprint(v...)
	case error:
		return v.Error()
	case fmt.Stringer:
		return v.String()
	}
	return v
}
