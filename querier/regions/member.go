package regions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// member is a region in a question. As a leaf.Node it returns nothing once its region is left out.
type member struct {
	request *Request
	name    string
	own     leaf.Node // of this region, else nil
	// other is the other region, or its copy once the region does not respond; nil for this region.
	other atomic.Pointer[region]

	contested bool // Two clusters claim to be the region.
	waiting   bool // This region lacks samples for the time of a global rule.

	// Guarded by the question's mutex:
	lost    error              // why it is left out; nil if it is not
	spare   *region            // is asked if other does not respond; nil if there is none
	used    bool               // Something was read from it.
	absence []coverage.Missing // set once it is left out or replaced
	waited  stopwatch          // for the answers of other
	// diversions counts how often a site has declined.
	diversions int
}

// demand is what a request reads.
type demand struct {
	// sets select the series that match any of them.
	sets [][]*labels.Matcher
	// span is nil if it reads no samples.
	span *series.Span
}

// call sends one request to a node.
type call[T any] func(context.Context, leaf.Node) (T, error)

// ask sends a request to the region. If the region is left out, or the matchers exclude it, the answer is nothing's.
func ask[T any](ctx context.Context, m *member, what demand, do call[T], nothing func() (T, error)) (value T, err error) {
	if m.own != nil && !m.waiting {
		if value, err = do(ctx, m.own); err != nil {
			return value, fanout.Final(&Error{m.name, err})
		}
		return value, nil
	}
	tag := Tag{m.request.label, m.name}
	if !slices.ContainsFunc(what.sets, func(ms []*labels.Matcher) bool { return !tag.selects(ms).none }) {
		return nothing()
	}

	defer m.noteAbsence(ctx)
	if left, err := m.left(); left {
		if err != nil {
			return value, fanout.Final(err)
		}
		return nothing()
	}
	other := m.other.Load()
	value, err = inTime(ctx, m, other, m.remote(other, what), do)
	if errors.Is(err, errDeclined) {
		m.divert(other, what.span)
		return ask(ctx, m, what, do, nothing)
	}
	other.metrics.observe(other.title, err)
	switch {
	case err == nil:
		m.answered(other)
		return value, nil
	case !leavesOut(ctx, err):
		return value, fanout.Final(&Error{m.name, err})
	}
	if down := (*downError)(nil); errors.As(err, &down) {
		other.lose(err)
	}
	if m.replaced(other, err) {
		return ask(ctx, m, what, do, nothing)
	}
	if err := m.leave(err); err != nil {
		return value, fanout.Final(err)
	}
	return nothing()
}

// replaced reports whether the other cluster of a region, usually its copy, answers in its place from now on. A query has either of them, never half of each.
func (m *member) replaced(lost *region, why error) bool {
	q := m.request
	q.mu.Lock()
	defer q.mu.Unlock()
	if m.other.Load() != lost { // Another part of the query was faster.
		return true
	}
	next := m.spare
	if next == nil || !q.incomplete && !next.isActive() || next.outage.Load() != nil {
		return false
	}
	m.other.Store(next)
	m.spare = nil
	m.waited.reset()
	q.mu.again = q.mu.again || m.used
	if next.isActive() { // Its answer is as good.
		return true
	}

	what := "its standby"
	if next.copy != nil {
		what = "the cluster that it had replaced"
	}
	state := "does not respond"
	if errors.Is(why, errWaiting) {
		state = "lacks samples"
	}
	m.absentLocked(q.because(fmt.Sprintf("region %s %s, and %s is asked", m.name, state, what), why))
	return true
}

// left reports whether the region is left out already, or from now on since it is known to be down. The error is not nil
// if it must not be left out.
func (m *member) left() (bool, error) {
	m.request.mu.Lock()
	lost := m.lost
	m.request.mu.Unlock()
	switch {
	case lost != nil:
		return true, m.leave(lost)
	case m.waiting:
		return true, m.leave(errWaiting)
	}
	other := m.other.Load()
	o := other.outage.Load()
	if o == nil {
		return false, nil
	}
	why := fmt.Errorf("%w (since %s)", o.why, o.since.UTC().Format(time.RFC3339))
	if m.replaced(other, why) {
		return m.left()
	}
	return true, m.leave(why)
}

// leave leaves the region out of the answer. It returns an error if that is not allowed, or if no region remains.
func (m *member) leave(why error) error {
	q := m.request
	q.mu.Lock()
	defer q.mu.Unlock()
	m.lost = why
	remain := false
	for _, other := range q.members {
		remain = remain || other.lost == nil
	}
	if !q.incomplete || !remain {
		q.mu.failed = true
		return &Error{m.name, &querier.Error{Kind: querier.Unavailable, Err: why}}
	}
	q.mu.again = q.mu.again || m.used
	m.absentLocked(q.because(fmt.Sprintf("the answer is not complete: region %s is left out", m.name), why))
	return nil
}

// answered notes that something was read from the region, or from its copy.
func (m *member) answered(by *region) {
	q := m.request
	q.mu.Lock()
	defer q.mu.Unlock()
	m.used = true

	// A concurrent operand may have had to do without it.
	q.mu.again = q.mu.again || m.other.Load() != by || m.lost != nil
}

// remote returns the other region, or its copy, as a node.
func (m *member) remote(other *region, what demand) leaf.Node {
	q, needs := m.request, m.needs(what.span)
	return wire.NewRegion(func(ctx context.Context, method string) (wire.ClientConn, error) {
		x := other.exchange(ctx, wireRequest{method: method, label: q.label, incomplete: q.incomplete})
		x.rule, x.needs = q.rule, needs
		x.wasAway = other.wasAwayAlone(what.span)
		x.warn = func(text string) { q.passOn(m.name, text) }
		x.lacks = func(c coverage.Coverage) error { return m.adopt(ctx, c) }
		x.count = func(bytes int) error {
			other.metrics.received.WithLabelValues(other.title).Add(float64(bytes))
			if q.received.Add(int64(bytes)) <= maxSeriesBytes {
				return nil
			}
			return &querier.Error{Kind: querier.Execution, Err: fmt.Errorf(
				"the query needs more than %d MiB from other regions while reading %s; aggregate its series by fewer labels, or ask fewer regions (err-barograph-regions-bytes)",
				maxSeriesBytes>>20, plan.Selector(what.sets[0]))}
		}
		return x, nil
	})
}

// Select reads all series of another region at once, so that it is in the answer with all of them or with none.
func (m *member) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	sel.Shards = nil
	return ask(ctx, m, demandOf(sel), func(ctx context.Context, n leaf.Node) (chunk.SeriesSet, error) {
		set, err := n.Select(ctx, sel)
		if err != nil || m.own != nil {
			return set, err
		}
		l := &list{from: set}
		for set.Next() {
			l.all = append(l.all, set.At())
		}
		if err := set.Err(); err != nil {
			return nil, errors.Join(err, set.Close())
		}
		return l, nil
	}, func() (chunk.SeriesSet, error) { return &list{}, nil })
}

// Partial has the region compute an expression over its series.
func (m *member) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	sel.Shards = nil
	var sets [][]*labels.Matcher
	for _, s := range req.Expr.Selections(req.Params) {
		sets = append(sets, s.Matchers)
	}
	return ask(ctx, m, demand{sets, &series.Span{Mint: sel.Mint, Maxt: sel.Maxt}}, func(ctx context.Context, n leaf.Node) (*leaf.Partial, error) {
		return n.Partial(ctx, sel, req)
	}, func() (*leaf.Partial, error) { return leaf.Over(ctx, selectNothing, sel, req) })
}

// LabelNames returns the names of the labels of matching series.
func (m *member) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	sel.Shards = nil
	return ask(ctx, m, demandOf(sel), func(ctx context.Context, n leaf.Node) ([]string, error) { return n.LabelNames(ctx, sel) }, none[string])
}

// LabelValues returns the values of a label of matching series.
func (m *member) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	sel.Shards = nil
	return ask(ctx, m, demandOf(sel), func(ctx context.Context, n leaf.Node) ([]string, error) { return n.LabelValues(ctx, name, sel) }, none[string])
}

// Exemplars returns the exemplars of series that match all matchers of any of the sets.
func (m *member) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	sel.Shards = nil
	return ask(ctx, m, demand{sets: ms}, func(ctx context.Context, n leaf.Node) ([]frame.ExemplarSeries, error) {
		return n.Exemplars(ctx, sel, ms...)
	}, none[frame.ExemplarSeries])
}

// Metadata returns the metadata of metric families.
func (m *member) Metadata(ctx context.Context) ([]frame.Metadata, error) {
	return ask(ctx, m, demand{sets: [][]*labels.Matcher{nil}}, func(ctx context.Context, n leaf.Node) ([]frame.Metadata, error) {
		return n.Metadata(ctx)
	}, none[frame.Metadata])
}

// Cardinality returns statistics of the selected series.
func (m *member) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	sel.Shards = nil
	return ask(ctx, m, demandOf(sel), func(ctx context.Context, n leaf.Node) (*cardinality.Counts, error) {
		return n.Cardinality(ctx, sel)
	}, func() (*cardinality.Counts, error) { return leaf.Count(ctx, selectNothing, sel) })
}

func demandOf(sel series.Selector) demand {
	return demand{[][]*labels.Matcher{sel.Matchers}, &series.Span{Mint: sel.Mint, Maxt: sel.Maxt}}
}

func selectNothing(context.Context, series.Selector) (chunk.SeriesSet, error) { return &list{}, nil }

func none[T any]() ([]T, error) { return nil, nil }
