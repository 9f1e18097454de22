package sender

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sort"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

// The budget of a node for dividing refused requests.
const (
	// singleInterval paces the requests with a single sample: 2,000 a second.
	singleInterval = 500 * time.Microsecond
	// maxDivisionTime is how long dividing may take in all, after a takeover or a failure. A series can't go on until its doubts
	// are resolved, so this also bounds the delay of its current samples.
	maxDivisionTime = 2 * time.Minute
	// groupSamples is the size of the groups into which a refused layer is divided. It is the default of max_shards, so that
	// the samples of a refused group take one round trip.
	groupSamples = 50
)

// timeOf returns the timestamp of a run with a single sample.
func timeOf(r run) int64 { return r.samples[0].T }

// mustPause reports whether this task has divided for long enough. It then ends before the next report of writes, so that the
// samples of other series are not delayed.
func (d *delivery) mustPause() bool {
	interval := min(max(time.Duration(d.to.Config.Queue.BatchSendDeadline), time.Second), maxInterval)
	return d.divisionTime >= interval*3/4 && d.to.memory.divisionTime < maxDivisionTime
}

// separate sends the samples of refused runs again, in such a way that repeats don't take new samples with them. If it has to
// pause, it leaves the remaining samples for a later task, and adds their series to d.held.
func (d *delivery) separate(ctx context.Context, refused []run) error {
	for _, r := range refused {
		p := &d.to.memory.parts[r.part()]
		p.doubt(r.last(), d.unanswered.Load())
	}

	if !d.mustPause() {
		for layer := range layers(refused, d.to.Config.Queue.MaxSamplesPerSend) {
			if err := d.sendLayer(ctx, layer); err != nil {
				return err
			}
			if d.mustPause() {
				break
			}
		}
	}

	for _, r := range refused {
		if r.sample < r.last() {
			d.held[r.known] = true
			d.waiting = d.waiting.With(feed.OnePartition(r.part()))
		}
	}
	return nil
}

// layers returns the samples of runs in time order, in layers that have at most one sample of each series.
func layers(runs []run, limit int) iter.Seq[[]run] {
	var singles []run
	for _, r := range runs {
		for len(r.samples) > 0 {
			singles = append(singles, r.cut(1))
		}
	}
	slices.SortFunc(singles, func(a, b run) int {
		return cmp.Or(cmp.Compare(timeOf(a), timeOf(b)), cmp.Compare(a.id.fingerprint, b.id.fingerprint))
	})

	return func(yield func([]run) bool) {
		seen := map[*known]bool{}
		for len(singles) > 0 {
			clear(seen)
			n := 0
			for n < min(len(singles), limit) && !seen[singles[n].known] {
				seen[singles[n].known] = true
				n++
			}

			// Samples with one timestamp usually share their fate, so they stay together if possible.
			if n < len(singles) {
				n = cmp.Or(firstAt(singles[:n], timeOf(singles[n])), n)
			}
			if !yield(singles[:n]) {
				return
			}
			singles = singles[n:]
		}
	}
}

// firstAt returns the index of the first sample at or after t.
func firstAt(singles []run, t int64) int {
	return sort.Search(len(singles), func(i int) bool { return timeOf(singles[i]) >= t })
}

// sendLayer sends samples of different series, which are sorted by time. If they are refused, it sends them in groups, and
// those of a refused group one by one: only that proves of each sample that the receiver is past it.
func (d *delivery) sendLayer(ctx context.Context, layer []run) error {
	began := time.Now()
	refusal, err := d.send(ctx, layer, doubtful)
	if refusal == nil {
		return err
	}

	// A receiver that objects to something else than the order, such as the age, treats one timestamp's samples alike.
	alike := !refusal.Conflict && timeOf(layer[0]) == timeOf(layer[len(layer)-1])
	if alike || d.to.memory.divisionTime >= maxDivisionTime {
		d.giveUp(layer, refusal)
		return nil
	}

	if len(layer) <= groupSamples {
		return d.sendSingly(ctx, layer, began)
	}
	for group := range slices.Chunk(layer, groupSamples) {
		if err := d.sendLayer(ctx, group); err != nil || d.mustPause() {
			return err
		}
	}
	return nil
}

// sendSingly sends each sample of a group in a request of its own, and charges the time since began to the budget.
func (d *delivery) sendSingly(ctx context.Context, group []run, began time.Time) error {
	if _, err := d.sendAll(ctx, slices.Collect(slices.Chunk(group, 1)), doubtful); err != nil {
		return err
	}
	backoff.Sleep(ctx, time.Duration(len(group))*singleInterval-time.Since(began))

	spent := time.Since(began)
	d.divisionTime += spent
	d.to.memory.divisionTime += spent
	return nil
}

// giveUp drops a refused layer. If the receiver has objected to the order, some of its samples are repeats, and the others may
// or may not be.
func (d *delivery) giveUp(layer []run, refusal *client.Result) {
	if refusal.Conflict {
		now := d.now + time.Since(d.began).Milliseconds()
		d.to.unconfirmed(len(layer), series.Span{Mint: timeOf(layer[0]), Maxt: timeOf(layer[len(layer)-1])}, now)
	} else {
		d.to.rejected(len(layer), refusal.Rejection)
	}
	d.settle(layer)
}
