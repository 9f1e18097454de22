package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// coldRun has the settings of "bench cold".
type coldRun struct {
	wide, days int
	onlyFlush  bool
}

const (
	// coldSlots is the time of the latest samples, which are flushed but not sealed.
	coldSlots = 6 * time.Hour
	// browserConnections is how many queries of a dashboard run at once.
	browserConnections = 6
)

// coldStore is a column of the table.
type coldStore struct {
	*server
	column string
	table  *figureTable
	fleet  []coldSeries
	isHalf bool
}

type coldPeriod struct {
	name string
	end  time.Time
	span time.Duration
}

func (c *config) runCold(ctx context.Context, out io.Writer, r coldRun) error {
	if r.wide < 1000 || r.days < 1 {
		return errors.New("the store needs at least 1,000 series and one day")
	}
	if r.onlyFlush {
		return c.measureFlushes(ctx, out, coldFleet(r.wide))
	}

	now := time.Now().Truncate(coldInterval)
	slots := coldPeriod{name: "slots", end: now, span: coldSlots}
	days := coldPeriod{name: "days", end: now.Add(-coldSlots).Truncate(oneDay), span: time.Duration(r.days) * oneDay}

	table, fleet := new(figureTable), coldFleet(r.wide)
	for _, t := range slices.Concat(c.baseline, c.targets) {
		stores := []*coldStore{{column: t.name + " " + version(ctx, t)}}
		if t.isBarograph() {
			stores = append(stores, &coldStore{column: t.name + ", half the shards", isHalf: true})
		}
		for _, s := range stores {
			s.table, s.fleet = table, fleet
			table.columns = append(table.columns, s.column)
			if err := c.measureCold(ctx, t, s, days, slots); err != nil {
				return fmt.Errorf("%s: %w", s.column, err)
			}
		}
	}

	fmt.Fprintf(out, "%d series. Each cell has the reads and the MB that reach the disk; the CPU time and the elapsed time in ms.\n\n", len(fleet))
	table.print(out)
	return nil
}

func (c *config) measureCold(ctx context.Context, t target, s *coldStore, days, slots coldPeriod) error {
	dir, err := c.fresh("cold")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if _, err := diskReadsOf(dir); err != nil {
		return err
	}
	s.server, err = start(ctx, t, filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	defer func() { s.kill() }()

	progress("%s: write", s.column)
	if err := s.build(ctx, days, slots); err != nil {
		return err
	}
	progress("%s: query", s.column)
	if err := s.restartCold(ctx); err != nil {
		return err
	}
	if err := s.queryAll(ctx, days); err != nil {
		return err
	}
	return s.queryAll(ctx, slots)
}

func (s *coldStore) build(ctx context.Context, days, slots coldPeriod) error {
	if err := s.writePeriod(ctx, days); err != nil {
		return err
	}
	if s.isBarograph() {
		seal := func() error { return post(ctx, "http://"+s.addr+"/api/v1/admin/storage/seal") }
		if err := s.measureEvicted("sealing the days", seal); err != nil {
			return err
		}
	}

	sealed, err := s.seal(ctx, s.server)
	if err != nil {
		return err
	}
	size, err := sizeOf(sealed)
	if err != nil {
		return err
	}
	s.table.set("size of the days, MB", "", s.column, fmt.Sprintf("%.1f", float64(size)/1e6))
	return s.writePeriod(ctx, slots)
}

// writePeriod writes an hour at a time, so that Prometheus takes all samples in order, and then flushes.
func (s *coldStore) writePeriod(ctx context.Context, p coldPeriod) error {
	for from := p.end.Add(-p.span); from.Before(p.end); from = from.Add(time.Hour) {
		if err := writeCold(ctx, s.server, s.fleet, s.isHalf, from, coldInterval); err != nil {
			return err
		}
	}
	return s.flush(ctx, s.server)
}

// restartCold empties the server's own caches, and the pages that it has mapped.
func (s *coldStore) restartCold(ctx context.Context) error {
	if err := s.quiet(ctx); err != nil {
		return err
	}
	s.stop()
	if err := evict(s.dir); err != nil {
		return err
	}
	restarted, err := start(ctx, s.target, s.dir)
	if err != nil {
		return err
	}
	s.server = restarted
	return s.quiet(ctx)
}

func (s *coldStore) queryAll(ctx context.Context, p coldPeriod) error {
	if err := s.show(ctx, p, []string{"avg(m2)"}); err != nil { // It opens the files.
		return err
	}
	panels := coldPanels()
	for _, panel := range panels {
		if err := s.measureEvicted(p.name+": "+panel.name, func() error { return s.show(ctx, p, panel.queries) }); err != nil {
			return err
		}
	}

	var small []string
	for _, panel := range panels[:len(panels)-1] {
		small = append(small, panel.queries...)
	}
	if err := s.show(ctx, p, small); err != nil {
		return err
	}
	return s.measure(p.name+": all but the last, warm, 20 times", func() error { return s.show(ctx, p, slices.Repeat(small, 20)) })
}

func (s *coldStore) show(ctx context.Context, p coldPeriod, queries []string) error {
	var g errgroup.Group
	g.SetLimit(browserConnections)
	for _, expr := range queries {
		g.Go(func() error {
			path := graphPath(expr, p.end.Add(-20*time.Minute), p.span-time.Hour, 2*coldInterval)
			status, body, err := get(ctx, "http://"+s.addr+path+"&"+s.target.query.Encode())
			isEmpty := !bytes.Contains(body, []byte(`"values"`))
			if err == nil && (status != http.StatusOK || isEmpty && !s.isHalf) {
				return fmt.Errorf("%s: status %d: %.200s", expr, status, body)
			}
			return err
		})
	}
	return g.Wait()
}

func (s *coldStore) measureEvicted(row string, work func() error) error {
	if err := evict(s.dir); err != nil {
		return err
	}
	return s.measure(row, work)
}

func (s *coldStore) measure(row string, work func() error) error {
	readsBefore, readsErr := diskReadsOf(s.dir)
	before, usageErr := s.usage()
	began := time.Now()
	if err := errors.Join(readsErr, usageErr, work()); err != nil {
		return err
	}

	took := time.Since(began)
	reads, readsErr := diskReadsOf(s.dir)
	after, usageErr := s.usage()
	s.table.set(row, "", s.column, fmt.Sprintf("%d, %.1f; %d, %d",
		reads.requests-readsBefore.requests, float64(reads.bytes-readsBefore.bytes)/1e6, (after.cpu-before.cpu).Milliseconds(), took.Milliseconds()))
	return errors.Join(readsErr, usageErr)
}
