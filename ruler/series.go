package ruler

import (
	"context"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
)

// seriesSet has the series that a rule has written, so that the next evaluation can mark those stale that have ended.
type seriesSet struct {
	// all maps labels to themselves, which lets the next evaluation share their memory.
	all map[labels.Labels]labels.Labels
	// bytes is what the set counts in the seriesBudget. It is 0 for alerts, which the ledger limits.
	bytes int64
}

// seriesOf returns the series of the samples.
func seriesOf(samples []Sample) seriesSet {
	all := make(map[labels.Labels]labels.Labels, len(samples))
	for _, s := range samples {
		all[s.Labels] = s.Labels
	}
	return seriesSet{all: all}
}

// seriesOverhead is the memory of a series' sample and of its entry in a seriesSet, in bytes.
const seriesOverhead = 100

// recordedBytes estimates the memory for the result of a recording rule in a scope.
func recordedBytes(r *rules.Rule, s *scope.Scope, vector promql.Vector) int64 {
	added := seriesOverhead + int64(len(r.Name)) + int64(r.Labels.ByteSize()) + int64(s.Labels().ByteSize())
	bytes := added * int64(len(vector))
	for _, sample := range vector {
		bytes += int64(sample.Metric.ByteSize())
		if sample.H != nil {
			bytes += int64(sample.H.Size())
		}
	}
	return bytes
}

// seriesBudget limits the memory for the series of all recording rules on a node. It is separate from the memory of queries,
// since it is held between evaluations too, and queries would wait for it in vain.
type seriesBudget struct {
	max  int64
	held prometheus.Gauge

	mu struct {
		sync.Mutex
		used   int64
		byUser map[string]int64
	}
}

// userShareRatio limits the rules of one user to this multiple of what remains free, which is at most three quarters.
const userShareRatio = 3

func newSeriesBudget(limit int64, m *metrics) *seriesBudget {
	b := &seriesBudget{max: limit, held: m.seriesBytes}
	b.mu.byUser = map[string]int64{}
	m.seriesLimit.Set(float64(limit))
	return b
}

// seriesAccount is the part of the budget that one group holds. It passes from each runner of the group to the next.
type seriesAccount struct {
	budget *seriesBudget
	user   string // empty if the group has no owner; all tenants of a user count together
	bytes  int64
}

// grow takes more bytes for the group of a user, which may be nil. A rule that does not grow always keeps its place.
func (a *seriesAccount) grow(user *scope.User, n int64) error {
	if n <= 0 {
		return nil
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if user != nil && a.bytes == 0 {
		a.user = user.Name
	}

	free := b.max - b.mu.used - n
	switch {
	case free < 0:
		return fmt.Errorf("the series of all recording rules on a node may take %d bytes, set by barograph.query.max_bytes", b.max)
	case a.user != "" && (b.mu.byUser[a.user]+n)/userShareRatio > free:
		return fmt.Errorf("the series of this user's recording rules exceed its share of %d bytes, set by barograph.query.max_bytes", b.max)
	}
	a.addLocked(n)
	return nil
}

// keep releases all but the memory for the series of these rules.
func (a *seriesAccount) keep(kept []rules.Rule, series map[rules.ID]seriesSet) {
	bytes := int64(0)
	for i := range kept {
		bytes += series[kept[i].ID].bytes
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.addLocked(bytes - a.bytes)
}

// close releases everything.
func (a *seriesAccount) close() { a.keep(nil, nil) }

func (a *seriesAccount) addLocked(n int64) {
	b := a.budget
	a.bytes += n
	b.mu.used += n
	b.mu.byUser[a.user] += n
	b.held.Set(float64(b.mu.used))
}

// recoverSeries finds the series that the last evaluation wrote: from the alerts, and by evaluating recording rules again. Series
// that it can't find are not marked stale, and end by themselves.
func (u *runner) recoverSeries(ctx context.Context, owner *scope.User) {
	if u.at == 0 {
		return
	}
	e := u.newEvaluation(modeRegular, u.at)
	if u.deferred != 0 {
		e.at = u.group.At(u.deferred - 1)
	}
	e.user = owner
	defer u.finish(e)

	missing := false
	for i := range u.group.Rules {
		r := &u.group.Rules[i]
		if r.Kind == rules.Alerting {
			u.state.series[r.ID] = seriesOf(e.alertSamples(r, u.state.alerts[r.ID]))
			continue
		}
		if missing { // Each further rule might wait for the same region.
			continue
		}
		reevaluate := func(ctx context.Context) error {
			vector, err := e.query(ctx, r.Query(), e.queryTime())
			if err != nil {
				return err
			}
			_, series, err := e.recordedSamples(r, vector)
			if err == nil {
				u.state.series[r.ID] = series
			}
			return err
		}
		err := e.attempt(ctx, func(ctx context.Context) error { return e.catchPanic(ctx, r, reevaluate) })
		missing = missesRegion(err)
	}
}
