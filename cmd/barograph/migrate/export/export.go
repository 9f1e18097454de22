package export

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// widestWindow is how long before its period a request begins. That brings the window that crosses into the period, and the
// value from which a counter continues.
const widestWindow = time.Hour

// withLeadIn returns the time range that is requested for a period.
func withLeadIn(period series.Span) series.Span {
	return series.Span{Mint: period.Mint - widestWindow.Milliseconds(), Maxt: period.Maxt}
}

// exporter is one run of an export.
type exporter struct {
	opts   *Options
	client client
	dir    *directory
	pager  exportapi.Pager
	// state is ahead of the saved one by what the open block contains.
	state *state
	// block is nil until there is a series for it.
	block *blockWriter
	// month is nil unless the cursor is in a downsampled month.
	month *monthSpool
}

// Run exports everything that earlier runs in the same directory have not. It returns nil only if the export is complete,
// apart from what Options.AllowMissing accepts.
func Run(ctx context.Context, opts Options) error {
	opts.EnsureDefaults()
	now := time.Now()
	if err := opts.Validate(now); err != nil {
		return err
	}
	e := &exporter{opts: &opts, client: client{&opts}, pager: exportapi.NewPager()}
	user, err := e.client.user(ctx)
	if err != nil {
		return err
	}

	if e.dir, e.state, err = openDirectory(opts.Dir); err != nil {
		return err
	}
	defer e.dir.close()
	if e.state == nil {
		err = e.begin(ctx, user, now)
	} else {
		err = e.resume(user)
	}
	if err != nil {
		return err
	}

	defer e.discardBlock()
	defer e.discardMonth()
	for !e.state.complete() {
		period := e.state.period(opts.BlockDuration)
		if err := e.exportPeriod(ctx, period); err != nil {
			if ctx.Err() != nil {
				err = errors.New("interrupted")
			}
			return fmt.Errorf("%w\nThe export is incomplete from %s on. The same command continues there", err, exportapi.FormatTime(period.Mint))
		}
	}

	// The last periods may have had no block, which would have saved the cursor.
	if err := e.dir.save(e.state); err != nil {
		return err
	}
	fmt.Fprint(opts.Out, e.state.summary())
	if headStart := now.Add(-headDuration); e.state.End > headStart.UnixMilli() {
		safe := headStart.Truncate(time.Hour)
		fmt.Fprintf(opts.Out, "warning: the blocks reach into the last three hours. A Prometheus that gets them drops the samples of its own head "+
			"and write-ahead log up to their end. To add blocks to a Prometheus that has data, export with --end=%s\n", safe.UTC().Format(time.RFC3339))
	}
	return nil
}

// begin fixes the time range of a new export.
func (e *exporter) begin(ctx context.Context, user userStatus, now time.Time) error {
	s := &state{Version: stateVersion, Parameters: newParameters(e.opts, user), End: now.UnixMilli(), AggregatesBefore: math.MinInt64}
	if !e.opts.End.IsZero() {
		s.End = e.opts.End.UnixMilli()
	}
	if len(user.Retention.Tiers) > 0 {
		rawFrom := now.UnixMilli() - int64(1000*user.Retention.RawSeconds)
		s.AggregatesBefore = series.Aligned(rawFrom, day.Milliseconds()).Mint
	}

	start := int64(math.MinInt64)
	if !e.opts.Start.IsZero() {
		start = e.opts.Start.UnixMilli()
	}
	oldest, earlier, err := e.client.oldestDay(ctx, s.End)
	if err != nil {
		return err
	}
	s.Cursor.Time = max(start, oldest)
	e.state = s

	// The days before the oldest sample are never requested, so no page would report that they are missing.
	if start < oldest {
		skipped := earlier.Filter(func(m coverage.Missing) bool { return m.Maxt >= start })
		if err := apiclient.CheckCoverage(skipped, e.opts.AllowMissing); err != nil {
			return err
		}
		e.noteMissing(skipped)
	}

	fmt.Fprintf(e.opts.Out, "exporting from %s to %s\n", exportapi.FormatTime(s.Cursor.Time), exportapi.FormatTime(s.End))
	return e.dir.save(s)
}

// resume checks that the directory has this export, and cleans up after the last run.
func (e *exporter) resume(user userStatus) error {
	if difference := e.state.Parameters.difference(newParameters(e.opts, user)); difference != "" {
		return fmt.Errorf("%s has another export, with %s; repeat its parameters, or use an empty directory", e.opts.Dir, difference)
	}
	if missing := e.state.Notes.Missing; missing != "" && !e.opts.AllowMissing {
		return fmt.Errorf("the export in %s lacks samples: %s; add --allow-missing to keep it, or use an empty directory", e.opts.Dir, missing)
	}

	if !e.state.complete() {
		fmt.Fprintf(e.opts.Out, "resuming at %s\n", exportapi.FormatTime(e.state.Cursor.Time))
	}
	return e.dir.settle(e.state)
}

// exportPeriod exports the remaining series of the period at the cursor, and moves the cursor behind it.
func (e *exporter) exportPeriod(ctx context.Context, period series.Span) error {
	if err := e.spoolMonth(ctx); err != nil {
		return err
	}

	c := &converter{
		span: period, notes: &e.state.Notes,
		skipAggregates: e.opts.SkipAggregates, aggregateAll: period.Maxt < e.state.AggregatesBefore,
		aggregated: map[string]bool{}, lookalikes: map[string]bool{},
	}
	for done := false; !done; {
		stored, width, err := e.fetch(ctx, period)
		if err != nil {
			return err
		}
		for _, s := range stored {
			if err := e.addSeries(c, s); err != nil {
				return fmt.Errorf("series %s: %w", s.Labels, err)
			}
		}

		e.state.Cursor.Shard += width
		done = e.state.Cursor.Shard == api.MaxExportShards
		if done {
			e.state.Cursor = cursor{Time: period.Maxt + 1}
		}
		if e.block != nil && (done || e.block.memory >= e.opts.BlockMemory) {
			if err := e.commitBlock(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetch returns the series at the cursor, and how many of the smallest shards they cover.
func (e *exporter) fetch(ctx context.Context, period series.Span) (_ []chunk.Series, width int, _ error) {
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	spooled, width, err := e.month.read(period, e.state.Cursor.Shard)
	if err != nil || width > 0 {
		return spooled, width, err
	}

	p, width, err := e.request(ctx, withLeadIn(period), e.state.Cursor.Shard)
	if exportapi.TooLarge(err) {
		err = fmt.Errorf("%w; even the smallest shard is too large, so export to another directory with a shorter --block-duration", err)
	}
	return p.series, width, err
}

// request returns as many of the smallest shards as fit into a response, beginning with the first.
func (e *exporter) request(ctx context.Context, span series.Span, first int) (_ page, width int, _ error) {
	for {
		width = e.pager.Next(first)
		p, err := e.client.page(ctx, span, first, width)
		if exportapi.TooLarge(err) && e.pager.Halve(width) {
			continue
		}
		if err == nil {
			e.pager.Succeeded()
			e.noteMissing(p.coverage)
		}
		return p, width, err
	}
}

// noteMissing keeps the first thing that a response has lacked, for the summary.
func (e *exporter) noteMissing(covered coverage.Coverage) {
	if e.state.Notes.Missing == "" {
		e.state.Notes.Missing = fmt.Sprintf("%.500s", covered)
	}
}

// addSeries adds what becomes of a stored series to the open block.
func (e *exporter) addSeries(c *converter, stored chunk.Series) error {
	converted, err := c.convert(stored)
	if err != nil {
		return err
	}

	// As for remote read, the chunks are cut to the period, and get the encodings that every Prometheus knows.
	set := merge.NewChunkSeriesSet(chunk.SetOf(converted), merge.Options{Mint: c.span.Mint, Maxt: c.span.Maxt})
	for set.Next() {
		s := set.At()
		metas, err := promstorage.ExpandChunks(s.Iterator(nil))
		if err != nil {
			return err
		}
		if len(metas) == 0 {
			continue
		}
		if e.block == nil {
			if e.block, err = newBlockWriter(e.opts.Dir); err != nil {
				return err
			}
		}
		if err := e.block.add(s.Labels(), metas); err != nil {
			return err
		}
	}
	return set.Err()
}

// commitBlock finishes the open block, and saves it together with the cursor.
func (e *exporter) commitBlock(ctx context.Context) error {
	meta := e.block.meta
	if err := e.block.finish(ctx); err != nil {
		return fmt.Errorf("write block %s: %w", meta.ULID, err)
	}

	// From here on the block must not be discarded: after an error, the saved state may already list it.
	e.block.close()
	e.block = nil
	e.state.Blocks = append(e.state.Blocks, meta.ULID)
	e.state.Samples += meta.Stats.NumSamples
	if err := e.dir.save(e.state); err != nil {
		return err
	}
	fmt.Fprintf(e.opts.Out, "wrote block %s from %s: %d series, %d samples\n",
		meta.ULID, time.UnixMilli(meta.MinTime).UTC().Format(time.RFC3339), meta.Stats.NumSeries, meta.Stats.NumSamples)
	return nil
}

// discardBlock removes the open block, if there is one.
func (e *exporter) discardBlock() {
	if e.block != nil {
		e.block.close()
		_ = os.RemoveAll(e.block.dir) // The next run tries again.
	}
}
