package sender

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	"github.com/barograph-db/barograph/ingest/feed/sender/client"
	"github.com/barograph-db/barograph/storage/series"
)

// The budget for bisecting rejected requests after a takeover or a failure. Each bisection takes two requests.
const (
	maxBisections = 2500
	maxBisectTime = time.Minute
)

// timeOf returns the timestamp of a run with a single sample.
func timeOf(r run) int64 { return r.samples[0].T }

// salvage sends the samples of refused runs again, in such a way that repeats don't take new samples with them.
func (d *delivery) salvage(ctx context.Context, refused []run) error {
	var singles []run
	for _, r := range refused {
		for len(r.samples) > 0 {
			singles = append(singles, r.cut(1))
		}
	}
	slices.SortFunc(singles, func(a, b run) int {
		return cmp.Or(cmp.Compare(timeOf(a), timeOf(b)), cmp.Compare(a.id.fingerprint, b.id.fingerprint))
	})
	for seen := map[*known]bool{}; len(singles) > 0; clear(seen) {
		n := 0
		for ; n < min(len(singles), d.to.Config.Queue.MaxSamplesPerSend) && !seen[singles[n].known]; n++ {
			seen[singles[n].known] = true
		}
		// Samples with one timestamp usually share their fate, so they stay together if possible.
		if whole := firstAt(singles[:n], timeOf(singles[min(n, len(singles)-1)])); n < len(singles) && whole > 0 {
			n = whole
		}
		if err := d.bisect(ctx, singles[:n]); err != nil {
			return err
		}
		singles = singles[n:]
	}
	return nil
}

// firstAt returns the index of the first sample at or after t.
func firstAt(singles []run, t int64) int {
	return sort.Search(len(singles), func(i int) bool { return timeOf(singles[i]) >= t })
}

// bisect sends samples of different series, which are sorted by time. If they are refused, it tries each half.
func (d *delivery) bisect(ctx context.Context, singles []run) error {
	m, began := d.to.memory, time.Now()
	refusal, err := d.send(ctx, singles, doubtful)
	if m.bisectTime -= time.Since(began); refusal == nil {
		return err
	}
	half := len(singles) / 2
	times := series.Span{Mint: timeOf(singles[0]), Maxt: timeOf(singles[len(singles)-1])}
	// Outside an interrupted task, a timestamp is seldom mixed, so splitting it may use only half of the budget.
	alike := times.Mint == times.Maxt && (d.task.Interrupted == nil || !d.task.Interrupted.Contains(times))
	switch {
	case half == 0, alike && (!refusal.Conflict || m.bisections <= maxBisections/2 || m.bisectTime <= maxBisectTime/2):
		d.giveUp(singles, refusal)
		return nil
	case m.bisections == 0 || m.bisectTime <= 0:
		return d.sendNewest(ctx, singles)
	case times.Mint < times.Maxt:
		half = firstAt(singles, max(timeOf(singles[half]), times.Mint+1))
	}
	m.bisections--
	if err := d.bisect(ctx, singles[:half]); err != nil {
		return err
	}
	return d.bisect(ctx, singles[half:])
}

// sendNewest is like bisect for samples that were refused, but assumes that all repeats are older than all new samples. It
// takes a single request if there are only repeats.
func (d *delivery) sendNewest(ctx context.Context, singles []run) error {
	for from := len(singles) - 1; len(singles) > 0; from = len(singles) / 2 {
		refusal, err := d.send(ctx, singles[from:], doubtful)
		switch {
		case err != nil:
			return err
		case refusal == nil:
			singles = singles[:from]
		case from == len(singles)-1:
			d.giveUp(singles, refusal)
			return nil
		default:
			d.giveUp(singles[:from], refusal)
			singles = singles[from:]
		}
	}
	return nil
}

// giveUp drops samples that are not worth dividing further.
func (d *delivery) giveUp(singles []run, refusal *client.Result) {
	d.drop(singles, doubtful, client.Result{Rejection: refusal.Rejection, Conflict: refusal.Conflict})
	d.settle(singles)
}
