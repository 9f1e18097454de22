package dirimport

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/spool"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// ownSamplesTimeout is how long a read of the server's own samples is retried. The import can do without them.
const ownSamplesTimeout = 30 * time.Second

// openSource connects to the running server, and says what will be left out. It returns the time range to copy.
func (im *importer) openSource(ctx context.Context) ([]extent, error) {
	opts := *im.Source
	opts.Warn, opts.Lost = func(text string) { im.warn("%s", text) }, im.losses.addUnreadable
	opts.ReadChunks, opts.Policy = true, im.policy()
	var err error
	if im.source, err = urlsource.Open(ctx, opts); err != nil {
		return nil, err
	}

	fmt.Fprintf(im.Out, "Reading %s.\n", im.source)
	if err := im.chooseExternalLabels(ctx); err != nil {
		return nil, err
	}

	span := im.span.Intersect(series.Span{Mint: 0, Maxt: im.began.UnixMilli()})
	if tooOld := (series.Span{Mint: span.Mint, Maxt: min(span.Maxt, im.target.Oldest-1)}); tooOld.Mint <= tooOld.Maxt {
		im.reportTooOld(ctx, tooOld)
		span.Mint = im.target.Oldest
	}
	if span.Mint > span.Maxt {
		return nil, nil
	}

	if im.source.IsVictoriaMetrics() {
		im.dips = &dips{byMetric: map[string]int64{}}
	}
	im.readOwnSamples(ctx, span)
	return extentsOfServer(span, im.source.DownsampledBefore()), nil
}

// extentsOfServer makes an extent of each downsampled month, since a Barograph reads all of it for any of its days.
func extentsOfServer(span series.Span, downsampledBefore int64) (all []extent) {
	for span.Mint <= span.Maxt && series.MonthOf(span.Mint).Maxt < downsampledBefore {
		month := series.MonthOf(span.Mint)
		all = append(all, extent{Span: month.Intersect(span), downsampled: true})
		span.Mint = month.Maxt + 1
	}
	if span.Mint <= span.Maxt {
		all = append(all, extent{Span: span})
	}
	return all
}

// readOwnSamples prepares for the place where the imported samples meet those that the server already has. The import goes on
// if they cannot be read, since its user needs only the right to write.
func (im *importer) readOwnSamples(ctx context.Context, span series.Span) {
	const unchecked = "cannot check whether both servers have scraped the same time"
	server, err := urlsource.Open(ctx, urlsource.Options{
		URL: im.Server.URL, Client: im.Server.Client, RetryTimeout: ownSamplesTimeout,
		Policy: coverage.Query, // The import may be meant to fill what the server lacks.
	})
	switch {
	case err != nil && im.source.IsVictoriaMetrics():
		im.warn("%s, nor undo VictoriaMetrics' rounding, which can leave counter resets that a second import does not remove. "+
			"Both need the role read in Barograph: %v", unchecked, errors.Unwrap(err))
		im.pause(ctx)
		return
	case err != nil:
		im.warn("%s, which needs the role read in Barograph: %v", unchecked, errors.Unwrap(err))
		return
	case im.source.IsVictoriaMetrics():
		im.seam = &seam{im: im, server: server, handedOn: map[series.Fingerprint]float64{}, readAhead: true}
	}
	if err := im.warnOfOverlap(ctx, server, span); err != nil {
		im.warn("%s: %v", unchecked, err)
	}
}

// pause gives the user the time to interrupt the import after a warning.
func (im *importer) pause(ctx context.Context) {
	if im.Pause > 0 {
		fmt.Fprintf(im.Err, "The import begins in %s. Press Ctrl-C to stop it.\n", im.Pause)
		backoff.Sleep(ctx, im.Pause)
	}
}

// reportTooOld counts it as a loss if the source has samples from before the server's retention.
func (im *importer) reportTooOld(ctx context.Context, span series.Span) {
	what := fmt.Sprintf("samples before %s, which are older than the server's retention (%s)", date(im.target.Oldest), im.target.Retention)
	switch some, err := im.source.HasSamples(ctx, span); {
	case err != nil:
		im.warn("cannot check whether the source has %s: %v", what, err)
	case some:
		im.warn("skipping %s", what)
		im.losses.add("%s. Raise its --storage.retention and import them with --end=%s, or leave them out with --start", what, cli.ExactTime(dayOf(span.Maxt).Maxt))
	}
}

// whileSourceHasSamples yields days or months from the newest to the oldest, and ends at the beginning of the source's history. sent returns the
// number of samples so far.
func (im *importer) whileSourceHasSamples(ctx context.Context, days []series.Span, sent func() int64) iter.Seq[series.Span] {
	return func(yield func(series.Span) bool) {
		inGap, mentioned := false, false
		for i, day := range days {
			before := sent()
			if !yield(day) {
				return
			}

			if sent() > before {
				inGap = false
				if !mentioned && day.Mint < im.target.OldestRaw {
					mentioned = true
					im.mentionDownsampling()
				}
				continue
			}

			// Asking for all earlier times is cheap only if there is nothing, so it is done once for each gap.
			if !inGap && i < len(days)-1 {
				some, err := im.source.HasSamples(ctx, series.Span{Mint: days[len(days)-1].Mint, Maxt: day.Mint - 1})
				if err == nil && !some {
					return
				}
			}
			inGap = true
		}
	}
}

// readSource returns the series that the running server has in a time range. It yields none until it has them all.
func (im *importer) readSource(ctx context.Context, span series.Span) run {
	relabel := im.relabelPrometheus(ctx)
	return im.readServer(ctx, im.source, span, func(ls labels.Labels) (labels.Labels, error) {
		if im.seam != nil {
			im.seam.expect(ls.Get(model.MetricNameLabel))
		}
		return relabel(ls)
	})
}

// readServer reads a time range from a server, and sorts its series.
func (im *importer) readServer(ctx context.Context, from *urlsource.Source, span series.Span, relabel func(labels.Labels) (labels.Labels, error)) run {
	return flatten(func(each func([]chunk.Series) error) (err error) {
		sp := spool.New(im.BufferBytes)
		defer func() { err = errors.Join(err, sp.Close()) }()
		sorter := newSorter(sp)

		var pending []chunk.Series
		pendingBytes := 0
		err = from.Read(ctx, span, func(ls labels.Labels, chunks []chunk.Chunk) error {
			ls, err := relabel(ls)
			if err != nil {
				return err
			}
			one := chunk.Series{Labels: series.FromLabels(nil, ls), Chunks: chunks}
			if err := one.Labels.Validate(); err != nil {
				im.losses.addUnreadable(fmt.Errorf("%s: %w", ls, err))
				return nil
			}
			one.Fingerprint = one.Labels.Fingerprint()

			pending, pendingBytes = append(pending, one), pendingBytes+memoryOf(one)
			if pendingBytes < im.BufferBytes/2 {
				return nil
			}
			err = sorter.add(chunk.JoinSeries(pending))
			pending, pendingBytes = nil, 0
			return err
		})
		if err != nil {
			return err
		}
		return sorter.readWith(pending, each)
	})
}

// memoryOf estimates the memory of a series in bytes.
func memoryOf(s chunk.Series) int {
	const seriesBytes, chunkBytes = 80, 64
	size := seriesBytes + len(s.Labels)
	for _, c := range s.Chunks {
		size += chunkBytes + cap(c.Data)
	}
	return size
}
