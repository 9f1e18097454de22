package regions

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// Path is where a node answers other regions, below its URL.
	Path = "/api/v1/region"
	// All names all regions.
	All = "all"
)

// Options of Regions. Engine and Region are needed.
type Options struct {
	// Engine has all nodes of this region. It should have queues of its own: see querier.Engine.Apart.
	Engine *querier.Engine
	// Region is the name of this region.
	Region string
	// Until returns the time up to which this cluster has the samples of the region if it is a copy; otherwise it is nil.
	Until func() time.Time
	// Promoted is when this cluster became the region, if it was a copy before.
	Promoted time.Time
	// Active is set if this cluster is one of two active sites. It takes the place of Promoted, and says whether it is the secondary.
	Active func() (promoted time.Time, secondary bool)
	// OutOfTouch reports whether this active site has lost the other one during a time range, and has yet to reach it again. Optional.
	OutOfTouch func(series.Span) bool
	// Waiting reports whether this cluster lacks samples up to a time, in Unix milliseconds, because of an outage. It is then
	// missing for global rules. Optional.
	Waiting func(at int64) bool
	// TooOld is called with the description of a region that is refused because of its release. Optional.
	TooOld func(peer string)

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional
}

// Regions asks other regions, and answers them. It may be used concurrently.
type Regions struct {
	opts    Options
	rules   *querier.Engine // has the queues for global rules, of this region and of others
	metrics *metrics
	known   atomic.Pointer[known]
	changed chan struct{} // known has changed.
}

// known is the configuration.
type known struct {
	label  string
	others []*region
}

// New returns Regions that know no others yet.
func New(opts Options) *Regions {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.TooOld == nil {
		opts.TooOld = func(string) {}
	}
	if opts.Waiting == nil {
		opts.Waiting = func(int64) bool { return false }
	}
	r := &Regions{opts: opts, rules: opts.Engine.Apart(), metrics: newMetrics(opts.Registerer), changed: make(chan struct{}, 1)}
	r.known.Store(&known{})
	return r
}

// Set replaces the other regions, and the label that tells regions apart. This region is ignored if it is among them.
func (r *Regions) Set(label string, others []Region) {
	k := &known{label: label}
	r.metrics.up.Reset()
	for _, o := range others {
		if o.Name != r.opts.Region {
			k.others = append(k.others, newRegion(o, &r.opts, r.metrics))
		}
	}
	r.known.Store(k)
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// Run probes the other regions until ctx ends.
func (r *Regions) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		following, stop := context.WithCancel(ctx)
		var all sync.WaitGroup
		for _, g := range r.known.Load().others {
			all.Go(func() { g.follow(following) })
			if g.copy != nil {
				all.Go(func() { g.copy.follow(following) })
			}
		}
		select {
		case <-r.changed:
		case <-ctx.Done():
		}
		stop()
		all.Wait()
	}
	return nil
}

// Ask returns a question to regions: all, or names separated by commas. With incomplete, regions that don't respond are
// left out, with a warning. It returns nil if no other regions are configured, and the names mean this one.
func (r *Regions) Ask(names string, incomplete bool) (*Request, error) {
	k := r.known.Load()
	q := &Request{label: k.label, incomplete: incomplete}
	every := r.members(q, k)
	chosen := every
	if strings.TrimSpace(names) != All {
		chosen = nil
		for name := range strings.SplitSeq(names, ",") {
			name = strings.TrimSpace(name)
			i := slices.IndexFunc(every, func(m *member) bool { return m.name == name })
			if i < 0 {
				return nil, fmt.Errorf("region %q is unknown; the regions are %s", name, namesOf(every))
			}
			if !slices.Contains(chosen, every[i]) {
				chosen = append(chosen, every[i])
			}
		}
	}
	if len(k.others) == 0 {
		return nil, nil
	}
	r.prepare(q, r.opts.Engine, chosen)
	return q, nil
}

// members returns all regions as members of a request, this one first.
func (r *Regions) members(q *Request, k *known) []*member {
	self := r.opts.Region
	own := &member{request: q, name: self, waiting: q.rule != nil && r.opts.Waiting(q.rule.at)}
	own.own = tagged{Node: r.opts.Engine.Whole(), tag: Tag{k.label, self}, warn: func(text string) { q.passOn(self, text) }}
	every := []*member{own}
	for _, g := range k.others {
		m := &member{request: q, name: g.Name}
		first, second := g.inOrder()
		m.other.Store(first)
		m.spare, m.contested = second, g.contested()
		every = append(every, m)
	}
	return every
}

// prepare makes a request read from the members, and wait in the queues of an engine.
func (r *Regions) prepare(q *Request, e *querier.Engine, members []*member) {
	q.members = members
	for _, m := range members {
		if m.contested {
			q.warn(fmt.Errorf("two clusters claim to be region %s, and the one that was promoted last is asked: make the other one its standby", m.name))
		}
	}
	q.Engine = e.Over(q.cluster(r.opts.Region, e.Whole()))
	q.OnRestart(q.restart)
	q.OnSlice(func() { q.received.Store(0) })
}

// namesOf lists the names of members.
func namesOf(all []*member) string {
	names := make([]string, len(all))
	for i, m := range all {
		names[i] = m.name
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
