package ruler

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rollout"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Ruler is the part of a node that evaluates rules. Call New, then Run once; the other methods are safe for concurrent use.
type Ruler struct {
	opts    Options
	created time.Time
	metrics *metrics
	budget  *seriesBudget
	// Global groups have turns of their own, so that a slow link delays no local group.
	turns, globalTurns *turns
	busy               busyClock
	proposals          chan proposal
	settings           atomic.Pointer[settings]
	writers            atomic.Pointer[writers] // see globalWriters
	successionCache    successionCache
	reservations       reservations
	attempts           attempts
	isRunning          atomic.Bool
	// Capacity 1: the settings have changed.
	applied, filesApplied chan struct{}

	mu     sync.Mutex
	parsed map[text]*parsed // groups of the ledger, as last parsed
	shares map[shareKey]*turns
}

// settings in force, identified by their pointer.
type settings struct {
	Settings
	digest  string // of the files
	summary rollout.Set
	// revision changes with anything but the files. Until then, a reload neither parses nor interrupts unchanged groups.
	revision int
	absent   *sync.Map // see absentNodes
	reloaded bool      // They are not those of the start.
}

func (s *settings) withoutFiles() Settings {
	rest := s.Settings
	rest.Files = nil
	return rest
}

// text identifies a version of a group's text.
type text struct {
	rules.Key
	edit uint64
}

// parsed is a text parsed with some settings.
type parsed struct {
	settings *settings
	once     sync.Once // sets the remaining fields
	group    *rules.Group
	err      error
}

// New returns a Ruler that does not evaluate yet.
func New(opts Options, s Settings) (*Ruler, error) {
	opts.EnsureDefaults()
	opts.Templates.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	r := &Ruler{
		opts: opts, created: time.Now(), metrics: newMetrics(opts.Registerer), turns: newTurns(opts.Concurrency),
		proposals: make(chan proposal, maxBatch), applied: make(chan struct{}, 1), filesApplied: make(chan struct{}, 1), parsed: map[text]*parsed{},
		globalTurns: newTurns(opts.Concurrency), shares: map[shareKey]*turns{},
	}
	r.reservations.bytes = map[string]int{}
	r.budget = newSeriesBudget(opts.MaxRecordedBytes, r.metrics)
	r.Apply(s)
	return r, nil
}

// Apply changes the settings. Groups keep their state if their text stays the same.
func (r *Ruler) Apply(s Settings) {
	s.Rules.EnsureDefaults()
	s.Files = slices.Clone(s.Files) // The caller may reuse its list.
	next := &settings{Settings: s, digest: digest(s.Files), absent: r.absentNodes(), reloaded: r.isRunning.Load()}
	next.summary = rollout.Summarize(next.groups())
	if last := r.settings.Load(); last != nil {
		next.revision = last.revision
		if !reflect.DeepEqual(last.withoutFiles(), next.withoutFiles()) {
			next.revision++
		}
	}
	if r.opts.Rollout != nil {
		if err := r.opts.Rollout.Publish(next.summary); err != nil {
			r.opts.Logger.Warn("Could not tell the other nodes about the rule files; reload to try again", "err", err)
		}
	}

	r.settings.Store(next)
	for _, c := range []chan struct{}{r.applied, r.filesApplied} {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// Run evaluates this node's groups, and assigns groups to nodes while it leads, until ctx ends.
func (r *Ruler) Run(ctx context.Context) error {
	r.isRunning.Store(true)
	var parts sync.WaitGroup
	parts.Go(func() { r.agree(ctx) })
	parts.Go(func() { r.proposeFiles(ctx) })
	parts.Go(func() { r.lead(ctx) })
	parts.Go(func() { r.endSeries(ctx) })
	if r.opts.Writable != nil {
		parts.Go(func() { r.watchQuorum(ctx) })
	}
	r.follow(ctx)
	parts.Wait()
	return nil
}

// running is a group that this node evaluates.
type running struct {
	lease, edit uint64
	settings    *settings
	stop        context.CancelFunc
	done        chan struct{} // closed when it has stopped
	last        *runner       // set then: the last runner that evaluated, nil if there was none
}

// follow runs this node's groups.
func (r *Ruler) follow(ctx context.Context) {
	all := map[rules.Key]*running{}
	var ended sync.WaitGroup
	defer ended.Wait()
	for {
		reshaped := r.opts.Ledger.Reshaped()
		view, _ := r.opts.Ledger.View()
		for key, u := range all {
			switch g := view.Group(key); {
			case g == nil || g.Node != r.opts.Self:
				u.stop()
				delete(all, key)
				ended.Go(func() {
					<-u.done
					r.metrics.forget(key)
					if u.last != nil {
						u.last.env.account.close()
					}
				})
			case g.Edit != u.edit:
				// The ledger would reject its evaluations. They would only slow down the parsing, for which all new runners wait.
				u.stop()
			}
		}
		places := sync.OnceValue(func() map[identity][]place { return r.places(view) })
		for _, g := range view.Groups {
			if g.Node != r.opts.Self {
				continue
			}
			old, p := all[g.Key], r.parse(g)
			if old != nil && old.lease == g.Lease && old.edit == g.Edit && old.settings.revision == p.settings.revision {
				continue
			}
			all[g.Key] = r.start(ctx, &ended, g, p, old, r.planStateTransfer(g, p, places))
		}
		r.tidy(view)
		select {
		case <-ctx.Done():
			return
		case <-reshaped:
		case <-r.applied:
		}
	}
}

// start evaluates a group as soon as its previous runner has stopped.
func (r *Ruler) start(all context.Context, ended *sync.WaitGroup, g *ledger.Group, p *parsed, old *running, from *stateTransfer) *running {
	ctx, stop := context.WithCancel(all)
	u := &running{lease: g.Lease, edit: g.Edit, settings: p.settings, stop: stop, done: make(chan struct{})}
	if old != nil {
		old.stop()
	}
	ended.Go(func() {
		defer close(u.done)
		defer stop()
		if old != nil {
			<-old.done
			u.last = old.last
		}
		if from != nil {
			r.transferState(ctx, from)
		}
		view, _ := r.opts.Ledger.View() // It has advanced since the previous runner was stopped.
		current := view.Group(g.Key)
		if p.err != nil || current == nil || current.Lease != u.lease || current.Edit != u.edit {
			return
		}

		u.last = r.newRunner(current, p, u.last)
		u.last.added = r.addedOutputs(view, g, p.group) // After a state transfer, a rule no longer looks new.
		u.last.run(ctx, all)
	})
	return u
}

// expander returns an Expander for a group, with the current external labels.
func (r *Ruler) expander(g *rules.Group, external labels.Labels) *alert.Expander {
	return &alert.Expander{
		External: external, URL: r.opts.ExternalURL, Query: r.queryOf(g), Passes: isTemporary, Limits: r.opts.Templates, Logger: r.opts.Logger,
	}
}

// parse parses a group's text, unless it was parsed before.
func (r *Ruler) parse(g *ledger.Group) *parsed {
	s := r.settings.Load()
	t := text{g.Key, g.Edit}
	r.mu.Lock()
	p := r.parsed[t]
	if p == nil || p.settings.revision != s.revision {
		p = &parsed{settings: &settings{Settings: s.withoutFiles(), revision: s.revision}} // It may outlast many versions of the files.
		r.parsed[t] = p
	}
	r.mu.Unlock()

	// Parsing thousands of changed groups takes seconds, for which the others must not wait.
	p.once.Do(func() {
		p.group, p.err = rules.Parse(g.Key.Namespace, rules.Text{Name: g.Key.Name, YAML: g.YAML}, s.Rules)
		if p.err != nil {
			r.opts.Logger.Error("Could not parse a rule group; it is not evaluated", "group", g.Key.String(), "err", p.err)
			return
		}
		p.group.Owner, p.group.Mode = g.Key.Owner, g.Mode
	})
	return p
}

// tidy drops the parsed texts and shares of groups that no longer exist.
func (r *Ruler) tidy(view *ledger.View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	there := make(map[text]bool, len(view.Groups)+len(view.Removed))
	for _, g := range view.Groups {
		there[text{g.Key, g.Edit}] = true
	}
	for _, l := range view.Removed {
		there[text{l.Key, l.Edit}] = true
	}
	maps.DeleteFunc(r.parsed, func(t text, _ *parsed) bool { return !there[t] })
	maps.DeleteFunc(r.shares, func(k shareKey, _ *turns) bool { return len(view.Owned(k.owner)) == 0 })
}
