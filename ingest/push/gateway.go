package push

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// Gateway takes pushes and stores them again.
type Gateway struct {
	opts      Options
	groupOpts group.Options
	metrics   *metrics
	settings  atomic.Pointer[Settings]
	view      atomic.Pointer[group.View]
	batcher   batcher
	agenda    agenda
	scopes    scopes
	quotas    quotas
	kinds     kinds
	failures  failureTimes
	waiting   atomic.Int64              // pushes at the gate
	caughtUp  atomic.Pointer[time.Time] // when the last successful Options.catchUp began
	removed   atomic.Pointer[time.Time] // when this node last removed a list
	noQuorum  atomic.Pointer[time.Time] // when tryCatchUp last gave up
	warned    atomic.Pointer[time.Time] // see retryLogger

	// receiveRules are the configurations of the view's rules.
	receiveRules atomic.Pointer[[]*relabel.Config]
	mergedIndex  atomic.Pointer[mergedIndex]

	mu struct {
		sync.RWMutex
		groups map[grouping.Group]*entry
		// contested are the groups that share series with groups of other nodes.
		contested map[*entry]contestReport
	}
	// epoch advances whenever another node may have changed groups. A group of an earlier epoch is outdated.
	epoch atomic.Uint64
	// revision has the result of Options.Paused for which the groups were last reloaded. Its lock comes before mu.
	revision struct {
		sync.Mutex
		loaded uint64
	}
}

// New returns a Gateway with the groups that the lists have. It starts nothing.
func New(opts Options, s Settings) (*Gateway, error) {
	opts.ensureDefaults()
	opts.Appender = ingest.Accepted(opts.Appender) // A group checks the histograms of a push, and then repeats them.
	g := &Gateway{opts: opts, batcher: batcher{appender: opts.Appender}}
	g.groupOpts = group.Options{
		Hasher: ingest.NewHasher(), Overlaps: group.NewOverlaps(), Lists: opts.Lists, ListsTurns: opts.ListsTurns, MarkPuts: opts.MarkPuts,
		Twins: g.twins,
	}
	g.scopes.limits, g.failures.turn = opts.RegexLimits, make(turn, 1)
	g.mu.groups, g.mu.contested = map[grouping.Group]*entry{}, map[*entry]contestReport{}
	g.agenda.at, g.agenda.woken = map[*entry]int64{}, make(chan struct{}, 1)
	g.metrics = newMetrics(opts.Registerer, g)
	g.view.Store(group.NewView(nil))
	g.receiveRules.Store(new([]*relabel.Config))
	if err := g.Set(s); err != nil {
		return nil, err
	}
	g.adopt()
	return g, nil
}

// Set changes the settings.
func (g *Gateway) Set(s Settings) error {
	s.EnsureDefaults()
	if err := s.Validate(); err != nil {
		return err
	}
	if old := g.settings.Swap(&s); old != nil && old.UTF8Names != s.UTF8Names {
		v := g.view.Load()
		g.view.Store(v.With(v.Rules())) // What was read by the old names is read anew.
	}
	return nil
}

// See sets the target as which a job scrapes the push port; nil means that no job does. All groups, including those that were pushed
// earlier, are then stored with that target's labels and its job's settings.
func (g *Gateway) See(t *job.Target) {
	g.changeView(func(old *group.View) *group.View { return group.NewView(t).With(old.Rules()) })
}

// Relabel sets receive_relabel_configs, which may be nil. configs are what the rules were made of.
func (g *Gateway) Relabel(rules *relabeling.Rules, configs []*relabel.Config) {
	g.receiveRules.Store(&configs) // The new view makes them count.
	g.changeView(func(old *group.View) *group.View { return old.With(rules) })
}

func (g *Gateway) changeView(change func(*group.View) *group.View) {
	for {
		old := g.view.Load()
		if v := change(old); v.Equal(old) || g.view.CompareAndSwap(old, v) {
			return
		}
	}
}

func (g *Gateway) mine(hash uint64) (mine, agreed bool) {
	if g.opts.Mine == nil {
		return true, true
	}
	return g.opts.Mine(hash)
}

// clustered reports whether other nodes may accept pushes for the same groups.
func (g *Gateway) clustered() bool { return g.opts.Mine != nil }

func (g *Gateway) now() int64 { return g.opts.Intake.Limits().Now().UnixMilli() }

func (g *Gateway) every() group.Schedule {
	return group.Schedule(g.settings.Load().Interval.Milliseconds())
}

// timing returns the timing of a group at a time.
func (g *Gateway) timing(key grouping.Group, now int64) group.Timing {
	return group.Timing{Now: now, Every: g.every(), TTL: g.settings.Load().ttl(key.Job())}
}

// retryLogger returns the logger for a failure that is retried. It lets one message a minute through, since on a full disk every
// group fails every second.
func (g *Gateway) retryLogger() *slog.Logger {
	last := g.warned.Load()
	if last != nil && time.Since(*last) < time.Minute || !g.warned.CompareAndSwap(last, new(time.Now())) {
		return slog.New(slog.DiscardHandler)
	}
	return g.opts.Logger
}
