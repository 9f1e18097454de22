package push

import (
	"bytes"
	"context"
	"math"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// readWithoutLoad reads a push into a group that needs a load, and reports whether the push covers the group's list. The load is
// then needless, since the push replaces all that it would find. Otherwise the push must be read again after the load.
func (g *Gateway) readWithoutLoad(e *entry, r *request) (covers bool) {
	if !g.needsLoad(e) || r.push.Imported != nil {
		return false
	}
	encoded := g.opts.Lists.Get(e.Key)
	list, err := grouping.DecodeList(encoded)
	userScope := scope.Of(r.ctx)
	if err != nil || len(list.Ends) > 0 || list.Turns != grouping.NoTurns || !bytes.Equal(list.Scope, grouping.EncodeScope(userScope)) {
		return false // The load handles a list that is missing or damaged.
	}

	e.Expect(userScope, g.view.Load())
	if e.Read(r.push) != nil || !e.Covers(r.push, list) || g.checkRivals(e, r) != nil { // Even an error may depend on the series that the group has.
		return false
	}
	fp, stored := e.FailureSeries()
	if !stored {
		return false
	}
	last, found := g.lastFailure(r.ctx, e, fp)
	if found {
		e.Resume(last.t, last.v)
		e.listSum = lists.Checksum(encoded)
	}
	return found
}

// failureTimes has the newest sample of push_failure_time_seconds of all groups. Each push and each repeat stores that series, so
// the sample also has the newest timestamp of its group.
type failureTimes struct {
	turn     turn // guards the other fields
	epoch    uint64
	readAt   int64 // 0: never
	failedAt int64 // when the last read failed; 0: it did not
	samples  map[series.Fingerprint]sample
}

type sample struct {
	t int64
	v float64
}

// lastFailure returns the newest sample of a held group's push_failure_time_seconds. It reads those of all groups once in an epoch.
func (g *Gateway) lastFailure(ctx context.Context, e *entry, fp series.Fingerprint) (sample, bool) {
	f := &g.failures
	f.turn <- struct{}{}
	defer f.turn.end()

	// A group may have come from another node before the new epoch has begun.
	cameLater := e.created-f.readAt > group.VisibleAfter
	retry := f.failedAt != 0 && g.now()-f.failedAt > group.RetryAfter
	if f.readAt == 0 || f.epoch < e.epoch || cameLater || retry {
		var err error
		f.epoch, f.readAt = g.epoch.Load(), g.now()
		f.samples, err = g.readFailureTimes(ctx)
		f.failedAt = 0
		if err != nil { // Each group is then loaded, which reports the error.
			f.failedAt = g.now()
		}
	}
	last, found := f.samples[fp]
	return last, found
}

func (g *Gateway) readFailureTimes(ctx context.Context) (map[series.Fingerprint]sample, error) {
	// The pushes of all groups may be waiting for this read, whichever of them has begun it.
	ctx, cancel := context.WithTimeout(scope.WithUser(context.WithoutCancel(ctx), nil), writeTime)
	defer cancel()

	now, every := g.now(), int64(g.every())
	metric := series.AppendPair(nil, model.MetricNameLabel, check.FailureTime)
	samples := map[series.Fingerprint]sample{}

	// The second window is for a node that was down for long. Further back, there are too many groups that have ended.
	for _, window := range windows[:2] {
		err := g.opts.Select(ctx, now-max(window.Milliseconds(), 2*every), now+every, metric, func(s Last) {
			if s.H == nil && s.FH == nil && !math.IsNaN(s.V) {
				samples[series.FromLabels(nil, s.Labels).Fingerprint()] = sample{s.T, s.V}
			}
		})
		if err != nil {
			return nil, err
		}
		if len(samples) > 0 {
			break
		}
	}
	return samples, nil
}
