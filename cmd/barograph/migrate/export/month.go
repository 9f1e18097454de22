package export

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// monthName is the file of a monthSpool. A run that was killed may leave it behind, but no other run reads it.
const monthName = "month" + temporarySuffix

// monthSpool has a downsampled month on disk. The server reads all of such a month for any day of it, so it is requested once, and
// each response is divided into a bundle for each day.
type monthSpool struct {
	span   series.Span
	file   *os.File
	size   int64
	writer bundle.Writer
	// pages has the bundles by their day and first shard. What it lacks is requested from the server.
	pages map[cursor]spooledPage
}

type spooledPage struct {
	offset        int64
	length, width int
}

// spoolMonth downloads the rest of the month at the cursor, if that is downsampled and was not downloaded yet.
func (e *exporter) spoolMonth(ctx context.Context) error {
	at := e.state.Cursor
	if e.month != nil && at.Time <= e.month.span.Maxt {
		return nil
	}
	e.discardMonth()

	month := series.MonthOf(at.Time)
	downsampled, periodBegun := month.Maxt < e.state.AggregatesBefore, at.Shard > 0
	if !downsampled || periodBegun {
		return nil
	}

	file, err := os.Create(filepath.Join(e.opts.Dir, monthName))
	if err != nil {
		return err
	}
	e.month = &monthSpool{span: month.Intersect(series.Span{Mint: at.Time, Maxt: e.state.End}), file: file, pages: map[cursor]spooledPage{}}
	fmt.Fprintf(e.opts.Out, "downloading the downsampled month from %s on\n", exportapi.FormatTime(at.Time))

	for first := 0; first < api.MaxExportShards; {
		p, width, err := e.request(ctx, withLeadIn(e.month.span), first)

		// The remaining series are requested period by period, which needs less memory, and shows which periods lack samples.
		if exportapi.TooLarge(err) || errors.As(err, new(*coverage.Error)) {
			return nil
		}
		if err != nil {
			return err
		}

		if err := e.month.add(p.series, first, width); err != nil {
			return fmt.Errorf("write %s: %w", file.Name(), err)
		}
		first += width
	}
	return nil
}

// discardMonth removes the spool, if there is one.
func (e *exporter) discardMonth() {
	if e.month != nil {
		_ = e.month.file.Close() // Its content is no longer needed.
		e.month = nil
	}
	_ = os.Remove(filepath.Join(e.opts.Dir, monthName)) // Usually there is none.
}

// add writes the series of width smallest shards, beginning with the first.
func (m *monthSpool) add(all []chunk.Series, first, width int) error {
	for d := dayOf(m.span.Mint); d.Mint <= m.span.Maxt; d = dayOf(d.Maxt + 1) {
		ofDay, err := clipAll(all, withLeadIn(d))
		if err != nil {
			return err
		}
		for _, s := range ofDay {
			if err := m.writer.Add(s); err != nil {
				return err
			}
		}

		length, err := m.file.Write(m.writer.Finish(nil))
		if err != nil {
			return err
		}
		m.pages[cursor{Time: d.Mint, Shard: first}] = spooledPage{offset: m.size, length: length, width: width}
		m.size += int64(length)
	}
	return nil
}

// read returns what the server would for a period and a first shard. The width is 0 if the spool is nil, or lacks that page.
func (m *monthSpool) read(period series.Span, first int) (_ []chunk.Series, width int, _ error) {
	if m == nil {
		return nil, 0, nil
	}
	p, ok := m.pages[cursor{Time: dayOf(period.Mint).Mint, Shard: first}]
	if !ok {
		return nil, 0, nil
	}

	body := make([]byte, p.length)
	if _, err := m.file.ReadAt(body, p.offset); err != nil {
		return nil, 0, err
	}
	all, err := bundle.Decode(body, nil)
	if err != nil {
		return nil, 0, fmt.Errorf("read %s: %w", m.file.Name(), err)
	}

	all, err = clipAll(all, withLeadIn(period))
	return all, p.width, err
}

func dayOf(t int64) series.Span { return series.Aligned(t, day.Milliseconds()) }

// clipAll returns the series that have samples in a time range, with only those.
func clipAll(all []chunk.Series, span series.Span) (clipped []chunk.Series, err error) {
	for _, s := range all {
		s.Chunks, err = chunk.Clip(s.Chunks, span.Mint, span.Maxt)
		if err != nil {
			return nil, fmt.Errorf("series %s: %w", s.Labels, err)
		}
		if len(s.Chunks) > 0 {
			clipped = append(clipped, s)
		}
	}
	return clipped, nil
}
