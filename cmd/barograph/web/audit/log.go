package audit

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// interval is the period of the limit on unsuccessful requests. An import has ended after a whole interval without requests.
	interval = time.Minute
	// maxUnsuccessful is the number of records for each user and status in one interval.
	maxUnsuccessful = 20
	// progressInterval is how often the totals of a running import are logged.
	progressInterval = 10 * time.Minute
	// maxImports is the number of imports that are told apart by their address. Further ones are added up for each user.
	maxImports = 1000
)

// Options of a Log.
type Options struct {
	// Logger receives the records, whatever its level. It is required.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// BasicAuthVerified reports whether the HTTP server checks passwords before a request reaches a handler. Only then is the
	// user name in a request believed without a call of Identify. Nil means that it does not.
	BasicAuthVerified func() bool
}

// Log is the audit log of a node.
type Log struct {
	opts    Options
	metrics *metrics

	mu struct {
		sync.Mutex
		unsuccessful map[quotaKey]int // in this interval
		imports      map[series]*importTotals
	}
}

// quotaKey separates the limits, so that a flood of one kind does not hide other requests.
type quotaKey struct {
	user   string
	status int
}

// importTotals sums up the requests of one import.
type importTotals struct {
	first, last, reported  time.Time
	requests, unsuccessful int
	bytes                  int64 // of successful requests
}

// New returns a Log. Summaries are only written while Run runs.
func New(opts Options) *Log {
	if opts.BasicAuthVerified == nil {
		opts.BasicAuthVerified = func() bool { return false }
	}
	l := &Log{opts: opts, metrics: newMetrics(opts.Registerer)}
	l.mu.unsuccessful, l.mu.imports = map[quotaKey]int{}, map[series]*importTotals{}
	return l
}

// Run writes summaries until ctx ends, and then those that are pending.
func (l *Log) Run(ctx context.Context) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			l.summarize(false)
		case <-ctx.Done():
			l.summarize(true)
			return
		}
	}
}

// Signal logs an action that a signal has caused, with the users whose rights it has changed. Its sender is unknown.
func (l *Log) Signal(action, signal string, changed []string, err error) {
	outcome := succeeded
	if err != nil {
		outcome = failed
	}
	l.metrics.actions.WithLabelValues(outcome).Inc()
	attrs := append([]slog.Attr{slog.String("signal", signal), slog.String("outcome", outcome)}, changedAttrs(changed)...)
	if err != nil {
		attrs = append(attrs, slog.String("err", wide.clip(err.Error())))
	}
	l.write(action, attrs...)
}

// write passes a record straight to the logger's handler. Going through the logger would apply its level.
func (l *Log) write(action string, attrs ...slog.Attr) {
	var pc [1]uintptr
	runtime.Callers(2, pc[:])
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "Audit", pc[0])
	r.AddAttrs(slog.String("action", action))
	r.AddAttrs(attrs...)
	_ = l.opts.Logger.Handler().Handle(context.Background(), r) // There is no other log to report the error to.
}

// allow counts an unsuccessful request, and reports whether it gets a record.
func (l *Log) allow(key quotaKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.unsuccessful[key]++
	if l.mu.unsuccessful[key] > maxUnsuccessful {
		l.metrics.suppressed.Inc()
		return false
	}
	return true
}

// countImport adds a request to the caller's import, and reports whether there is one. Only a successful request starts one.
func (l *Log) countImport(a *action, from caller, bytes int64, ok bool) bool {
	now, sender := time.Now(), series{from, a.name}
	l.mu.Lock()
	if l.mu.imports[sender] == nil && len(l.mu.imports) >= maxImports {
		sender.caller = caller{user: sender.user, host: "other"}
	}
	t := l.mu.imports[sender]
	starts := t == nil && ok
	if starts {
		t = &importTotals{first: now, reported: now}
		l.mu.imports[sender] = t
	}
	if t != nil {
		t.last = now
		t.requests++
		if ok {
			t.bytes += bytes
		} else {
			t.unsuccessful++
		}
	}
	l.mu.Unlock()
	if starts {
		l.write(a.name, append(sender.attrs(sender.host), slog.String("outcome", "started"))...)
	}
	return t != nil
}

// summarize logs the requests that got no record of their own, and starts a new interval.
func (l *Log) summarize(stopping bool) {
	now := time.Now()
	ended, running := map[series]importTotals{}, map[series]importTotals{}
	l.mu.Lock()
	unsuccessful := l.mu.unsuccessful
	l.mu.unsuccessful = map[quotaKey]int{}
	for sender, t := range l.mu.imports {
		if stopping || now.Sub(t.last) >= interval {
			ended[sender] = *t
			delete(l.mu.imports, sender)
		} else if now.Sub(t.reported) >= progressInterval {
			running[sender], t.reported = *t, now
		}
	}
	l.mu.Unlock()

	for key, n := range unsuccessful {
		if n > maxUnsuccessful {
			l.write("suppressed", slog.String("user", key.user), slog.String("outcome", outcomeOf(key.status)),
				slog.Int("status", key.status), slog.Int("requests", n-maxUnsuccessful))
		}
	}
	for outcome, imports := range map[string]map[series]importTotals{"ended": ended, "running": running} {
		for sender, t := range imports {
			l.write(sender.action, append(sender.attrs(sender.host), slog.String("outcome", outcome), slog.Int("requests", t.requests),
				slog.Int("unsuccessful", t.unsuccessful), slog.Int64("bytes", t.bytes),
				slog.Duration("duration", t.last.Sub(t.first).Round(time.Millisecond)))...)
		}
	}
}
