package notify

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// Notifier sends alerts to Alertmanagers. Call New, then Run once. The other methods are safe for concurrent use, also
// before Run; alerts wait until then.
type Notifier struct {
	opts    Options
	metrics *metrics
	parts   sync.WaitGroup // goroutines of Run
	changed chan struct{}  // capacity 1: a sender has lost its target
	routes  atomic.Pointer[routes]

	mu struct {
		sync.Mutex
		ctx             context.Context // of Run; nil before it starts and after it ends
		external        labels.Labels
		relabel         []*relabel.Config
		sets            []*set
		senders         map[place]*running
		active, dropped []string
		invalid         map[string]bool // errors already logged
	}
}

// place identifies an Alertmanager. If several sets lead to the same URL, the second has number 1, and so on, since each may
// relabel alerts differently.
type place struct {
	url string
	nth int
}

// running is a sender and its state.
type running struct {
	*sender
	stop   context.CancelFunc // nil while it does not run
	gone   bool               // discovery does not find it any more
	goneAt time.Time
}

// routes say where alerts are sent.
type routes struct {
	external   labels.Labels
	relabel    []*relabel.Config
	sets       []route
	configured bool // there are sets
}

type route struct {
	relabel []*relabel.Config
	senders []*sender
}

// New returns a Notifier that knows no Alertmanager yet.
func New(opts Options) (*Notifier, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts.EnsureDefaults()
	n := &Notifier{opts: opts, metrics: newMetrics(opts.Registerer, opts.QueueSize), changed: make(chan struct{}, 1)}
	n.mu.senders = map[place]*running{}
	n.routes.Store(&routes{})
	return n, nil
}

// Send queues alerts for all Alertmanagers. It does not block.
func (n *Notifier) Send(alerts []Alert) {
	r := n.routes.Load()
	now := n.opts.Clock.Now()
	var all []*entry
	for _, a := range alerts {
		if a, ok := relabelled(a, r.external, r.relabel); ok {
			all = append(all, newEntry(a, now))
		}
	}
	if len(all) == 0 {
		return
	}
	addressed := false
	for _, to := range r.sets {
		addressed = addressed || len(to.senders) > 0
		entries := to.entries(all, now)
		for _, s := range to.senders {
			s.add(entries)
		}
	}
	if r.configured && !addressed {
		n.metrics.unaddressed.Add(float64(len(all)))
	}
}

// Relabeller returns a function that applies the current external labels and alert_relabel_configs to the labels of an alert. Its
// result is empty if the alert is dropped.
func (n *Notifier) Relabeller() func(labels.Labels) labels.Labels {
	r := n.routes.Load()
	return func(ls labels.Labels) labels.Labels {
		a, _ := relabelled(Alert{Labels: ls}, r.external, r.relabel)
		return a.Labels
	}
}

// entries returns the alerts that remain after the set's relabelling.
func (r *route) entries(all []*entry, now time.Time) []*entry {
	if len(r.relabel) == 0 {
		return all
	}
	var left []*entry
	for _, e := range all {
		if a, ok := relabelled(e.alert, labels.EmptyLabels(), r.relabel); ok {
			left = append(left, newEntry(a, now))
		}
	}
	return left
}

// Alertmanagers returns the URLs that alerts are sent to, and those dropped by relabelling.
func (n *Notifier) Alertmanagers() (active, dropped []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.mu.active), slices.Clone(n.mu.dropped)
}

// Run sends alerts until ctx ends, and then the queued ones for up to 2 seconds.
func (n *Notifier) Run(ctx context.Context) error {
	n.mu.Lock()
	n.mu.ctx = ctx
	for _, s := range n.mu.sets {
		n.searchLocked(s)
	}
	for _, r := range n.mu.senders {
		n.sendLocked(r)
	}
	n.mu.Unlock()

	timer := time.NewTimer(linger)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-n.changed:
			timer.Reset(n.retire(time.Now()))
		case <-timer.C:
			timer.Reset(n.retire(time.Now()))
		}
	}

	n.mu.Lock()
	n.mu.ctx = nil
	sets := n.mu.sets
	n.mu.Unlock()
	n.parts.Wait()
	for _, s := range sets {
		s.client.CloseIdleConnections()
	}
	return nil
}

// retire stops senders whose grace period is over, and returns when the next one ends.
func (n *Notifier) retire(now time.Time) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := time.Hour
	for at, r := range n.mu.senders {
		if !r.gone {
			continue
		}
		if left := linger - now.Sub(r.goneAt); left > 0 {
			next = min(next, left)
			continue
		}
		delete(n.mu.senders, at)
		if r.stop != nil {
			r.stop()
		}
	}
	return next
}

// sendLocked starts a sender if Run is active.
func (n *Notifier) sendLocked(r *running) {
	if n.mu.ctx == nil || n.mu.ctx.Err() != nil || r.stop != nil {
		return
	}
	ctx, stop := context.WithCancel(n.mu.ctx)
	r.stop = stop
	n.parts.Go(func() {
		defer stop()
		r.run(ctx)
	})
}

// routeLocked updates the senders and routes after a discovery.
func (n *Notifier) routeLocked() {
	r := &routes{external: n.mu.external, relabel: n.mu.relabel, configured: len(n.mu.sets) > 0}
	found := map[place]bool{}
	invalid := map[string]bool{}
	ignored := 0
	n.mu.active, n.mu.dropped = nil, nil
	for _, s := range n.mu.sets {
		t := s.targets()
		n.mu.dropped = append(n.mu.dropped, t.dropped...)
		for _, err := range t.invalid {
			if invalid[err.Error()] = true; !n.mu.invalid[err.Error()] {
				n.opts.Logger.Error("Ignoring an invalid Alertmanager target", "err", err)
			}
		}
		to := route{relabel: s.config.AlertRelabelConfigs}
		for _, url := range t.active {
			if len(found) == n.opts.MaxAlertmanagers {
				ignored++
				continue
			}
			at := place{url: url}
			for found[at] {
				at.nth++
			}
			found[at] = true
			n.mu.active = append(n.mu.active, url)
			to.senders = append(to.senders, n.senderLocked(at, s))
		}
		r.sets = append(r.sets, to)
	}
	n.mu.invalid = invalid
	n.metrics.discovered.Set(float64(len(found)))
	n.metrics.ignored.Set(float64(ignored))
	n.routes.Store(r)
	n.lingerLocked(found)
}

// senderLocked returns the sender for a place, with the set's settings.
func (n *Notifier) senderLocked(at place, s *set) *sender {
	r := n.mu.senders[at]
	if r == nil {
		r = &running{sender: newSender(at.url, &n.opts, n.metrics.of(at.url))}
		n.mu.senders[at] = r
	}
	r.gone = false
	r.target.Store(&target{client: s.client, timeout: time.Duration(s.config.Timeout), settings: &s.config.HTTPClient})
	n.sendLocked(r)
	return r.sender
}

// lingerLocked marks senders whose target was not found.
func (n *Notifier) lingerLocked(found map[place]bool) {
	for at, r := range n.mu.senders {
		if found[at] || r.gone {
			continue
		}
		r.gone, r.goneAt = true, time.Now()
		select {
		case n.changed <- struct{}{}:
		default:
		}
	}
}

// Prepare checks settings, which may be nil, and returns a function that applies them and can't fail. No other settings may
// be prepared in between.
func (n *Notifier) Prepare(c *Config, external labels.Labels) (apply func(), err error) {
	if c == nil {
		c = &Config{}
	}
	n.mu.Lock()
	old := n.mu.sets
	n.mu.Unlock()

	sets := make([]*set, len(c.Alertmanagers))
	taken := map[*search]bool{}
	for i, sc := range c.Alertmanagers {
		if sets[i], err = newSet(sc, old, taken, &n.opts); err != nil {
			return nil, fmt.Errorf("alertmanagers, entry %d: %w", i+1, err)
		}
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.mu.external, n.mu.relabel, n.mu.sets = external, c.AlertRelabelConfigs, sets
		for _, s := range old {
			s.leave(taken)
		}
		for _, s := range sets {
			n.searchLocked(s)
		}
		n.routeLocked()
	}, nil
}
