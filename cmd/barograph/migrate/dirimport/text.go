package dirimport

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/spool"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// sampleBytes is the memory of a collected sample, with the room that its slice has to grow.
const sampleBytes = 60

// TextSamples collects the samples of a text import that are sent as chunks. It must be closed.
type TextSamples struct {
	spool *spool.Spool
	days  map[series.Span]*sorter

	collected map[string]*[]series.Sample // by labels
	bytes     int
	limit     int
}

// OldSpan returns the times whose samples are better sent only as chunks. As text, they would cost the server a part on disk for every
// two hours that they span. Later ones join those that the server has yet to merge into whole days.
func OldSpan(now time.Time) series.Span {
	yesterday := dayOf(now.UnixMilli() - dayMillis)
	return series.Span{Mint: 0, Maxt: yesterday.Mint - 1}
}

// NewTextSamples returns an empty collection. See Options.BufferBytes.
func NewTextSamples(bufferBytes int) *TextSamples {
	limit := cmp.Or(bufferBytes, defaultBufferBytes)
	return &TextSamples{spool: spool.New(limit), days: map[series.Span]*sorter{}, collected: map[string]*[]series.Sample{}, limit: limit}
}

// Add adds a sample. It copies the labels.
func (o *TextSamples) Add(ls series.Labels, s series.Sample) error {
	samples := o.collected[string(ls)]
	if samples == nil {
		samples = new([]series.Sample)
		o.collected[string(ls)] = samples
		o.bytes += 2 * memoryOf(chunk.Series{Labels: ls})
	}
	*samples = append(*samples, s)

	o.bytes += sampleBytes
	if o.bytes < o.limit {
		return nil
	}
	days, err := o.encode()
	if err != nil {
		return err
	}
	for day, all := range days {
		if err := o.sorterOf(day).add(chunk.JoinSeries(all)); err != nil {
			return err
		}
	}
	return nil
}

// encode turns the collected samples into chunks, by day.
func (o *TextSamples) encode() (map[series.Span][]chunk.Series, error) {
	days := map[series.Span][]chunk.Series{}
	for key, collected := range o.collected {
		ls, samples := series.Labels(key), *collected
		slices.SortFunc(samples, func(a, b series.Sample) int { return cmp.Compare(a.T, b.T) })

		for len(samples) > 0 {
			day := dayOf(samples[0].T)
			n, _ := slices.BinarySearchFunc(samples, day.Maxt+1, func(s series.Sample, t int64) int { return cmp.Compare(s.T, t) })
			chunks, err := chunk.FromSamples(samples[:n])
			if err != nil {
				return nil, err
			}
			days[day] = append(days[day], chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks})
			samples = samples[n:]
		}
	}
	clear(o.collected)
	o.bytes = 0
	return days, nil
}

func (o *TextSamples) sorterOf(day series.Span) *sorter {
	if o.days[day] == nil {
		o.days[day] = newSorter(o.spool)
	}
	return o.days[day]
}

// Send sends all samples. Small days share a request.
func (o *TextSamples) Send(ctx context.Context, to *bulk.Client, opts bulk.SenderOptions) (bulk.Result, error) {
	sender := to.NewSender(ctx, opts)
	defer sender.Close()

	err := o.each(sender.Add)
	if err == nil {
		err = sender.Flush()
	}
	return sender.Result(), err
}

// each visits the newest day first, and within a day each series once.
func (o *TextSamples) each(visit func(chunk.Series) error) error {
	last, err := o.encode()
	if err != nil {
		return err
	}
	for day := range last {
		o.sorterOf(day)
	}

	visitAll := func(all []chunk.Series) (err error) {
		for _, s := range all {
			if s.Chunks, err = compact(s.Chunks); err != nil {
				return err
			}
			if err := visit(s); err != nil {
				return err
			}
		}
		return nil
	}
	for _, day := range slices.SortedFunc(maps.Keys(o.days), func(a, b series.Span) int { return cmp.Compare(b.Mint, a.Mint) }) {
		if err := o.days[day].readWith(last[day], visitAll); err != nil {
			return err
		}
	}
	return nil
}

// Close frees the temporary file.
func (o *TextSamples) Close() error { return o.spool.Close() }
