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

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional
}

// Regions asks other regions, and answers them. It may be used concurrently.
type Regions struct {
	opts    Options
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
	r := &Regions{opts: opts, metrics: newMetrics(opts.Registerer), changed: make(chan struct{}, 1)}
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
// left out, with a warning. It returns nil if no other regions are configured.
func (r *Regions) Ask(names string, incomplete bool) (*Request, error) {
	k := r.known.Load()
	if len(k.others) == 0 {
		return nil, nil
	}
	q := &Request{label: k.label, incomplete: incomplete}
	own := &member{request: q, name: r.opts.Region, own: tagged{r.opts.Engine.Whole(), Tag{k.label, r.opts.Region}}}
	every := []*member{own}
	for _, g := range k.others {
		m := &member{request: q, name: g.Name}
		first, second := g.inOrder()
		m.other.Store(first)
		m.spare, m.contested = second, g.contested()
		every = append(every, m)
	}
	if strings.TrimSpace(names) == All {
		q.members = every
	} else {
		for name := range strings.SplitSeq(names, ",") {
			name = strings.TrimSpace(name)
			i := slices.IndexFunc(every, func(m *member) bool { return m.name == name })
			if i < 0 {
				return nil, fmt.Errorf("region %q is unknown; the regions are %s", name, namesOf(every))
			}
			if !slices.Contains(q.members, every[i]) {
				q.members = append(q.members, every[i])
			}
		}
	}
	for _, m := range q.members {
		if m.contested {
			q.warn(fmt.Errorf("two clusters claim to be region %s, and the one that was promoted last is asked: make the other one its standby", m.name))
		}
	}
	q.Engine = r.opts.Engine.Over(q.cluster(r.opts.Region))
	return q, nil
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
