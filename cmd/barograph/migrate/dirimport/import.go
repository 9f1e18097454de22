package dirimport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/promdata"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// describeAttempts is how often the server is asked whether it accepts chunks. The node may still be starting.
	describeAttempts = 5
	// retryWarningInterval limits the warnings about requests that are retried.
	retryWarningInterval = 30 * time.Second
)

var describeBackoff = backoff.Policy{Initial: time.Second, Max: 8 * time.Second}

// importer is the state of one import.
type importer struct {
	Options
	losses  losses
	speller speller
	began   time.Time

	prometheus []*promdata.Dir
	readers    []*promdata.Reader
	stores     []*store
	snapshots  []*catalog.Snapshot
	catalogs   []*catalog.Catalog
	source     *urlsource.Source // nil unless the samples come from a running server
	seam       *seam             // nil unless that is VictoriaMetrics, and the user may read the server's own samples
	dips       *dips             // nil unless that is VictoriaMetrics

	client *bulk.Client
	target bulk.Target
	span   series.Span // the times that this run is asked to import
	resume string      // the flag that skips what the server has acknowledged so far

	warnedOfMixing bool

	warning sync.Mutex // serializes warnings, which the sender's goroutines print too
}

// Run imports directories. It returns an error if the import stopped early, which says how to continue it, or if some
// data could not be imported, which lists that data.
func Run(ctx context.Context, opts Options) (err error) {
	opts.ensureDefaults()
	im := &importer{Options: opts, span: series.Always(), began: time.Now()}
	if opts.Span != nil {
		im.span = *opts.Span
	}
	if opts.Resume != nil {
		im.span.Maxt, im.resume = min(im.span.Maxt, *opts.Resume), "--resume="+cli.ExactTime(*opts.Resume)
	}
	im.speller = speller{lookup: opts.Server.LabelValues, known: map[boundKey]spellings{}, refused: func(err error) {
		im.warn(`cannot check how the server spells le and quantile, so le="1" becomes le="1.0"; use --keep-bounds to prevent that: %v`, err)
	}}
	defer func() { err = errors.Join(err, im.close()) }()
	extents, err := im.prepare(ctx)
	if ctx.Err() != nil {
		return errors.New("interrupted before anything was sent")
	}
	if err != nil {
		return err
	}
	if err = im.send(ctx, extents); err != nil {
		err = im.stopped(ctx, err)
	}
	im.warnOfMissingShards()
	im.reportSources()
	return errors.Join(im.losses.err(), err)
}

// stopped adds to an error how to continue.
func (im *importer) stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if im.resume == "" {
		return fmt.Errorf("%w\nIt is safe to run the import again", err)
	}
	return fmt.Errorf("%w\nTo continue, run the same command with %s", err, im.resume)
}

func (im *importer) warn(format string, args ...any) {
	im.warning.Lock()
	defer im.warning.Unlock()
	fmt.Fprintf(im.Err, "warning: %s\n", oneLine(fmt.Sprintf(format, args...)))
}

// prepare opens the directories, says what will be left out, and returns the extents to send. It sends no data.
func (im *importer) prepare(ctx context.Context) ([]extent, error) {
	if err := im.open(); err != nil {
		return nil, err
	}
	if err := im.separateTenants(); err != nil {
		return nil, err
	}
	im.client = bulk.NewClient(im.Server.URL, im.Server.Client)
	if err := im.describe(ctx); err != nil {
		return nil, err
	}
	if im.Source != nil {
		return im.openSource(ctx)
	}
	im.reportSkippedBlocks()
	im.warnOfMissingShards()
	all, err := im.load(ctx)
	if err != nil {
		return nil, err
	}
	if err := im.checkExternalLabels(ctx); err != nil {
		return nil, err
	}
	return im.applyRetention(within(all, im.span)), nil
}

// describe asks the server which samples it accepts.
func (im *importer) describe(ctx context.Context) error {
	retries := httpretry.Budget{Attempts: describeAttempts, Delays: describeBackoff, Retrying: func(failures int, _ time.Duration, err error) {
		if failures == 1 {
			im.warn("%v; retrying", err)
		}
	}}
	return retries.Do(ctx, func() (err error) {
		im.target, err = im.client.Describe(ctx)
		return err
	})
}

// applyRetention says what the server will drop or downsample, and returns the extents that it will keep.
func (im *importer) applyRetention(all []extent) []extent {
	t := im.target
	if len(all) > 0 && total(all).Mint < t.Oldest {
		old := total(within(all, series.Span{Mint: math.MinInt64, Maxt: t.Oldest - 1}))
		what := fmt.Sprintf("about %s %s, older than the server's retention (%s)", counted(max(old.samples, 1), "sample"), between(old.Span), t.Retention)
		im.warn("skipping %s", what)
		im.losses.add("%s. Raise its --storage.retention and import them with --end=%s, or leave them out with --start", what, cli.ExactTime(dayOf(old.Maxt).Maxt))
		all = within(all, series.Span{Mint: t.Oldest, Maxt: math.MaxInt64})
	}
	if slices.ContainsFunc(all, func(e extent) bool { return !e.downsampled && e.Mint < t.OldestRaw }) {
		im.mentionDownsampling()
	}
	return all
}

func (im *importer) mentionDownsampling() {
	fmt.Fprintf(im.Out, "The server's retention (%s) keeps the samples before %s only in downsampled form.\n", im.target.Retention, date(im.target.OldestRaw))
}

// send sends the samples, and everything that belongs to them.
func (im *importer) send(ctx context.Context, extents []extent) error {
	for _, data := range im.prometheus {
		if err := im.sendAlertStates(ctx, data); err != nil {
			return fmt.Errorf("send the state of alerts: %w", err)
		}
	}
	if err := im.sendSamples(ctx, extents); err != nil {
		return err
	}
	for _, s := range im.stores {
		if err := im.sendMetadata(ctx, s); err != nil {
			return err
		}
		if err := im.sendExemplars(ctx, s); err != nil {
			return err
		}
	}
	return im.sendCatalogs(ctx)
}

// sendSamples sends the extents, shows the progress, and prints the result.
func (im *importer) sendSamples(ctx context.Context, extents []extent) error {
	var warned time.Time
	to := im.client.NewSender(ctx, bulk.SenderOptions{Retrying: func(err error) {
		if time.Since(warned) >= retryWarningInterval {
			warned = time.Now()
			im.warn("retrying a request: %v", err)
		}
	}})
	ranges := plan(extents)
	slices.Reverse(ranges)
	progress, endBar := im.Progress(total(extents).samples)
	due := slices.Values(ranges)
	if im.source != nil {
		due = im.whileSourceHasSamples(ctx, ranges, func() int64 { return to.Result().Samples })
	}
	var err error
	for span := range due {
		if err = im.sendRange(ctx, to, span, progress); err != nil {
			break
		}
		im.resume = "--resume=" + cli.ExactTime(span.Mint-1)
	}
	to.Close()
	endBar()
	result := to.Result()
	fmt.Fprintf(im.Out, "sent %d samples in %s\n", result.Stored(), time.Since(im.began).Round(time.Millisecond))
	if im.source != nil && im.source.Duplicates() > 0 {
		fmt.Fprintf(im.Out, "The source has several samples for some timestamps. One of each is kept, and %d are left out.\n", im.source.Duplicates())
	}
	if im.seam != nil && im.seam.restored > 0 {
		fmt.Fprintf(im.Out, "VictoriaMetrics has rounded the values of %s. They have the exact values of the adjacent samples in Barograph.\n",
			counted(im.seam.restored, "sample"))
	}
	if im.dips != nil && im.dips.total > 0 {
		im.warn("%s", im.dips)
	}
	if im.source != nil && err == nil && result.Samples == 0 && len(result.Rejected) == 0 && im.Resume == nil {
		im.warn("the source has returned no samples; check --match, --start, --end and --source.tenant")
	}
	for _, r := range result.Rejected {
		im.losses.add("%s that the server rejected: %s: %s: %s", counted(r.Samples, "sample"), r.ID, r.Message, r.First)
	}
	for _, reason := range DescribeLeftOut(result) {
		im.reportMissing(reason)
	}
	if err == nil {
		if err := im.client.CheckSizeLimit(ctx); err != nil {
			im.losses.add("%v", err)
		}
	}
	return err
}

// sendRange returns when the server has acknowledged the series of a time range.
func (im *importer) sendRange(ctx context.Context, to *bulk.Sender, span series.Span, progress func(samples int64)) error {
	if im.seam != nil {
		defer im.seam.begin(ctx, span)()
	}
	err := merge(im.read(ctx, span), im.mixed, func(s chunk.Series) (err error) {
		defer progress(chunk.CountSamples(s.Chunks))
		s.Chunks, err = compact(s.Chunks)
		if err == nil && im.seam != nil {
			s.Chunks, err = im.seam.restore(s)
		}
		if err == nil && im.dips != nil {
			err = im.dips.count(s)
		}
		if err == nil {
			if err = to.Add(s); !errors.Is(err, chunk.ErrCorrupt) {
				return err
			}
		}
		im.losses.addUnreadable(fmt.Errorf("%s, %s: %w", s.Labels, between(span), err))
		return nil
	})
	if err != nil {
		return err
	}
	return to.Flush()
}
