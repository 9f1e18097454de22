package sender

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// dropSettled removes the samples from refused runs that are known to be repeats. A sample at a time that is not due has been
// sent, and so have all earlier ones of its series. That clears the punctual series at the times that a lagging writer has made due.
func (w *worker) dropSettled(ctx context.Context, refused []run) []run {
	if len(w.Settled) == 0 {
		return refused
	}
	var parts feed.Partitions
	times := make(map[*known][]int64, len(refused))
	for _, r := range refused {
		parts = parts.With(feed.OnePartition(r.part()))
		times[r.known] = nil
	}
	if w.readSettled(ctx, parts, times) != nil {
		return refused
	}

	// The read may have found samples that were written after the task was planned. Those prove nothing.
	written, err := w.opts.Written(ctx, w.Stamps, parts.Shards())
	if err != nil || !written.Complete || written.Postponed {
		return refused
	}
	dueAgain := union(written.Spans)

	repeats := 0
	for i := range refused {
		r := &refused[i]
		sent := slices.DeleteFunc(times[r.known], func(t int64) bool { return covers(dueAgain, t) })
		for len(sent) > 0 && len(r.samples) > 0 && r.samples[0].T <= sent[len(sent)-1] {
			r.sample, r.samples = r.samples[0].T, r.samples[1:]
			repeats++
		}
	}
	w.to.counts.repeated.Add(float64(repeats))
	return slices.DeleteFunc(refused, func(r run) bool { return len(r.samples) == 0 })
}

// readSettled finds the timestamps that the series in a map have at settled times. It leaves out those that may have come from
// the future, and so may have been sent ahead of earlier ones.
func (w *worker) readSettled(ctx context.Context, parts feed.Partitions, times map[*known][]int64) error {
	within := series.Span{Mint: max(w.Settled[0].Mint, w.Future+1), Maxt: w.Settled[len(w.Settled)-1].Maxt}
	if within.Mint > within.Maxt {
		return nil
	}

	var samples []client.Sample
	visit := func(s chunk.Series) (err error) {
		k := w.to.memory.find(s.Fingerprint, s.Labels)
		if _, wanted := times[k]; !wanted {
			return nil
		}
		samples, err = w.decodeFrom(samples[:0], s, within.Mint, within.Maxt)
		for _, sample := range samples {
			if covers(w.Settled, sample.T) {
				times[k] = append(times[k], sample.T)
			}
		}
		return err
	}
	for piece := range w.opts.Store.Pieces(feed.TimeRange{Span: within, Partitions: parts}) {
		if err := w.read(ctx, piece.Partitions, within, visit); err != nil {
			return err
		}
	}
	return nil
}

func covers(spans []series.Span, t int64) bool {
	return slices.ContainsFunc(spans, func(s series.Span) bool { return s.Mint <= t && t <= s.Maxt })
}
