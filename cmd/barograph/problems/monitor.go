package problems

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/envelope"
)

const (
	// checkInterval is the time between two ticks. At a tick, a check also reads the counters, and whatever else is costly.
	checkInterval = 5 * time.Second
	// refreshTimeout is how long a reader waits for a new list before it gets the last one.
	refreshTimeout = 250 * time.Millisecond
	// Alertmanagers are checked every alertmanagerInterval, for readerTimeout after a client has read the list. Otherwise only
	// failed alerts show that one is unreachable.
	alertmanagerInterval = 10 * time.Second
	readerTimeout        = 20 * time.Second
	// replayLogInterval is the time between two lines about the progress of a replay.
	replayLogInterval = 10 * time.Second
	// maxOldPeers limits how many sites and regions a node reports as too old, since they choose their own names.
	maxOldPeers = 8
)

// Phase is a phase of a node's life.
type Phase int32

// The phases, in their order.
const (
	Starting Phase = iota
	Serving
	Stopping
)

// Monitor keeps the list of problems up to date. Readers get it even while the node starts or hangs.
type Monitor struct {
	opts    Options
	gauge   *Gauge
	sources atomic.Pointer[Sources]

	// The node reports these, since no component keeps them.
	phase        atomic.Int32
	reloadError  atomic.Pointer[string] // nil if the last reload succeeded
	restartKeys  atomic.Pointer[string]
	scopesError  atomic.Pointer[error] // of the last attempt to record the scopes
	replay       atomic.Pointer[storage.ReplayProgress]
	replayLogged time.Time
	startTook    atomic.Int64 // in nanoseconds; 0 until the replay has ended
	oldPeers     struct {
		sync.Mutex
		refused map[string]time.Time // when each was last refused
	}

	conditions atomic.Pointer[[]Condition] // detected by this node, and published to the others
	list       atomic.Pointer[[]Problem]

	conditionsChanged chan struct{}
	phaseChanged      chan struct{}
	readers           chan chan struct{} // a reader sends a channel, which is closed when the list is up to date
}

// NewMonitor returns the Monitor of a node that is starting.
func NewMonitor(opts Options) *Monitor {
	m := &Monitor{
		opts: opts, gauge: NewGauge(opts.Registerer),
		conditionsChanged: make(chan struct{}, 1), phaseChanged: make(chan struct{}, 1), readers: make(chan chan struct{}),
	}
	m.oldPeers.refused = map[string]time.Time{}
	m.Watch(Sources{})
	return m
}

// Watch replaces the components that the Monitor reads. The node calls it again whenever it has built more of them.
func (m *Monitor) Watch(s Sources) { m.sources.Store(&s) }

// Gauge returns the metric that exports the list.
func (m *Monitor) Gauge() *Gauge { return m.gauge }

// Phase returns the phase of the node.
func (m *Monitor) Phase() Phase { return Phase(m.phase.Load()) }

// SetPhase records that the node has entered a phase.
func (m *Monitor) SetPhase(p Phase) {
	m.phase.Store(int32(p))
	signal(m.phaseChanged)
}

// SetReloadError records the outcome of a reload of the configuration.
func (m *Monitor) SetReloadError(err error) {
	if err == nil {
		m.reloadError.Store(nil)
		return
	}
	m.reloadError.Store(new(err.Error()))
}

// ReloadFailed reports whether the last reload of the configuration failed.
func (m *Monitor) ReloadFailed() bool { return m.reloadError.Load() != nil }

// SetRestartNeeded records the keys that have changed since the start, but apply only at a start.
func (m *Monitor) SetRestartNeeded(keys []string) { m.restartKeys.Store(new(strings.Join(keys, ", "))) }

// RestartNeeded returns those keys as a text, which is empty if there are none.
func (m *Monitor) RestartNeeded() string {
	if keys := m.restartKeys.Load(); keys != nil {
		return *keys
	}
	return ""
}

// SetScopesError records the outcome of an attempt to write the users' scopes to the data directory.
func (m *Monitor) SetScopesError(err error) { m.scopesError.Store(&err) }

// SetReplay records the progress of the replay, and logs it now and then. It must not be called concurrently.
func (m *Monitor) SetReplay(r storage.ReplayProgress) {
	m.replay.Store(&r)
	if now := time.Now(); now.Sub(m.replayLogged) >= replayLogInterval {
		m.replayLogged = now
		m.opts.Logger.Info("Replaying the write-ahead log", "percent", r.Percent, "remaining", r.Remaining)
	}
}

// EndReplay records that the replay is over. Only now can the node join its cluster, so it has been away for at least this long.
func (m *Monitor) EndReplay() {
	m.replay.Store(nil)
	m.startTook.Store(int64(time.Since(m.opts.Started)))
}

// Replay returns the progress of the replay. It is nil afterwards, and until there is an estimate.
func (m *Monitor) Replay() *storage.ReplayProgress { return m.replay.Load() }

// NoteOldPeer reports a site or a region that has just been refused because of its release.
func (m *Monitor) NoteOldPeer(peer string) {
	o := &m.oldPeers
	o.Lock()
	defer o.Unlock()
	if _, known := o.refused[peer]; known || len(o.refused) < maxOldPeers {
		o.refused[peer] = time.Now()
	}
}

// recentOldPeers returns the peers that have been refused lately, and forgets the others.
func (m *Monitor) recentOldPeers() []string {
	o := &m.oldPeers
	o.Lock()
	defer o.Unlock()
	maps.DeleteFunc(o.refused, func(_ string, at time.Time) bool { return time.Since(at) > lately })
	return slices.Sorted(maps.Keys(o.refused))
}

// Run searches for problems until ctx ends: at an interval, when the node's phase changes, and when a client reads the list.
func (m *Monitor) Run(ctx context.Context) {
	c := newChecker(m)
	var probes sync.WaitGroup
	defer probes.Wait()
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	unreachable := make(chan []string, 1)
	var lastRead, lastProbed time.Time
	var reader chan struct{}
	for {
		// Alertmanagers are probed in the background, since one that does not respond must not delay the list.
		now := time.Now()
		if now.Sub(lastRead).Abs() >= readerTimeout {
			c.state.unreachable = nil
		} else if now.Sub(lastProbed).Abs() >= alertmanagerInterval {
			lastProbed = now
			probes.Go(func() {
				select {
				case unreachable <- m.opts.Notifier.Check(ctx):
				case <-ctx.Done():
				}
			})
		}

		c.check(now)
		if reader != nil {
			close(reader)
			reader = nil
		}

		c.state.isTick = false
		select {
		case <-ctx.Done():
			return
		case c.state.unreachable = <-unreachable:
		case reader = <-m.readers:
			lastRead = time.Now()
		case <-m.phaseChanged:
		case <-tick.C:
			c.state.isTick = true
		}
	}
}

// refresh has the list brought up to date. It gives up after refreshTimeout, since the search may hang with the node's disk.
func (m *Monitor) refresh() {
	timeout := time.NewTimer(refreshTimeout)
	defer timeout.Stop()
	done := make(chan struct{})
	select {
	case m.readers <- done:
		select {
		case <-done:
		case <-timeout.C:
		}
	case <-timeout.C:
	}
}

func (m *Monitor) ownConditions() []Condition {
	if list := m.conditions.Load(); list != nil {
		return *list
	}
	return nil
}

// signal sends on a channel with a buffer of one, unless a value is waiting there already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// problems returns the list, with commands for a URL of this node.
func (m *Monitor) problems(url string) []Problem {
	m.refresh()
	list := []Problem{}
	if found := m.list.Load(); found != nil {
		for _, p := range *found {
			list = append(list, p.At(url))
		}
	}
	return list
}

// urlFor returns the URL of this node for the client of a request: --web.external-url, or the address that the client has used.
func (m *Monitor) urlFor(r *http.Request) string {
	switch {
	case m.opts.Flags.Web.ExternalURL != "":
		return m.opts.ExternalURL
	case r.TLS != nil:
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// ServeProblems serves /api/v1/status/problems.
func (m *Monitor) ServeProblems(w http.ResponseWriter, r *http.Request) {
	envelope.Respond(w, struct {
		Problems []Problem `json:"problems"`
	}{m.problems(m.urlFor(r))})
}

// Notifications returns the list in Prometheus' format.
func (m *Monitor) Notifications() []api.Notification {
	list := []api.Notification{}
	for _, p := range m.problems(m.opts.ExternalURL) {
		list = append(list, api.Notification{Text: strings.TrimSpace(p.Text + " " + p.Mend + " " + p.Command), Date: p.Since, Active: true})
	}
	return list
}

// ServeNotifications serves /api/v1/notifications while the node starts and has no query API yet.
func (m *Monitor) ServeNotifications(w http.ResponseWriter, _ *http.Request) {
	envelope.Respond(w, m.Notifications())
}

// ServeNodes serves /api/v1/status/nodes.
func (m *Monitor) ServeNodes(w http.ResponseWriter, _ *http.Request) { envelope.Respond(w, m.status()) }
