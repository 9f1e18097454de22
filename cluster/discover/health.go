package discover

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/discovery"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// Failure is a service discovery that is failing.
type Failure struct {
	// Job is empty if the discovery is for Alertmanagers.
	Job string
	// Mechanism is a name such as "kubernetes".
	Mechanism string
	// Reason is the last error, without secrets.
	Reason string
}

// Failures returns one failure for each job and mechanism that is failing, sorted. FileErrors has those of target files.
func (m *Metrics) Failures() []Failure {
	m.mu.Lock()
	running := slices.Collect(maps.Keys(m.mu.running))
	m.mu.Unlock()

	var all []Failure
	for _, s := range running {
		reason := s.health.failure()
		if reason == "" {
			continue
		}
		jobs := []string{""}
		if s.options.Jobs != nil {
			jobs = s.options.Jobs()
		}
		for _, job := range jobs {
			all = append(all, Failure{Job: job, Mechanism: s.config.Name(), Reason: reason})
		}
	}

	slices.SortFunc(all, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Mechanism, b.Mechanism), cmp.Compare(a.Reason, b.Reason))
	})
	return slices.CompactFunc(all, func(a, b Failure) bool { return a.Job == b.Job && a.Mechanism == b.Mechanism })
}

// track includes a discovery in Failures until end is called.
func (m *Metrics) track(s *starter) (end func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.running[s] = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.mu.running, s)
	}
}

// watchers are the mechanisms that send an update only when targets change. All others poll, and send one after each refresh.
var watchers = []string{"consul", "kubernetes", "kuma", "nerve", "serverset"}

const (
	// minWatchFailure is how long the errors of a watcher must have recurred. Watches break at each restart of their server.
	minWatchFailure = 5 * time.Second
	// maxWatchRetry exceeds the time between two errors of a failing watcher, apart from its configured intervals. The longest
	// is Consul's, with a timeout of 135 s and a pause of 15 s.
	maxWatchRetry = 3 * time.Minute
)

// health infers from the errors and updates of a discovery whether it is failing, since the libraries don't say so.
//
// A polling discovery has recovered when it completes a refresh without an error. A watcher may recover without sending
// anything, and may send updates for one service or namespace while another one fails. So it has recovered when its errors
// stop recurring, or when it sends its first targets.
type health struct {
	// errorLifetime is how long an error of a watcher counts. It is 0 for a polling discovery.
	errorLifetime time.Duration
	config        discovery.Config

	mu struct {
		sync.Mutex
		reason      string // empty while it works
		kind        errorKind
		first, last time.Time // of the current series of errors
		hasUpdated  bool
	}
}

// An errorKind says which event shows that an error is over.
type errorKind int

const (
	// partialError leaves a refresh running, as when one of several DNS names fails. The next update still lacks those targets.
	partialError errorKind = iota
	// refreshError is from a refresh that has ended, so the next update is a recovery.
	refreshError
	// startError ends with a successful start.
	startError
	// connectionError ends with any successful request.
	connectionError
)

func newHealth(c discovery.Config) *health {
	h := &health{config: c}
	if !slices.Contains(watchers, c.Name()) {
		return h
	}

	// Build tags decide which types of configurations exist, so they can't be named here.
	h.errorLifetime = maxWatchRetry
	for _, name := range []string{"RefreshInterval", "FetchTimeout"} {
		if field := reflect.Indirect(reflect.ValueOf(c)).FieldByName(name); field.CanInt() {
			h.errorLifetime += time.Duration(field.Int())
		}
	}
	return h
}

func (h *health) watches() bool { return h.errorLifetime > 0 }

// maxReasonBytes limits an error, which may quote a whole response.
const maxReasonBytes = 1 << 10

// describe returns an error's text as one line of limited length. It has no secrets, since users who may not read the configuration
// see it.
func (h *health) describe(text string) string {
	text = redact.Redactor{Secrets: secretfile.Secrets(h.config)}.Text(text)
	return excerpt.Within(strings.Join(strings.Fields(text), " "), maxReasonBytes, "…")
}

// failed records an error.
func (h *health) failed(kind errorKind, reason string) {
	reason = h.describe(reason)
	now := time.Now()

	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.reason == "" || now.Sub(h.mu.last) > h.errorLifetime {
		h.mu.first = now
	}
	h.mu.reason, h.mu.kind, h.mu.last = reason, kind, now
}

// resolved ends the failure if its last error is of this kind.
func (h *health) resolved(kind errorKind) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.kind == kind {
		h.mu.reason = ""
	}
}

// updated records that the discovery has sent an update.
func (h *health) updated() {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.watches() && h.mu.hasUpdated:
	case !h.watches() && h.mu.kind == partialError:
		h.mu.kind = refreshError
	default:
		h.mu.reason = ""
	}
	h.mu.hasUpdated = true
}

// failure returns the last error if the discovery is failing, and otherwise "".
func (h *health) failure() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	recurs := h.mu.last.Sub(h.mu.first) >= minWatchFailure && time.Since(h.mu.last) <= h.errorLifetime
	if h.watches() && !recurs {
		return ""
	}
	return h.mu.reason
}
