package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"
)

// backupRun has the settings of "bench backup".
type backupRun struct {
	series int           // 0 for the default of each measurement
	span   time.Duration // of the samples that are transferred
	every  time.Duration // between backups while their age is measured
}

const (
	oneDay = 24 * time.Hour
	// roundSpan is the time of the samples between two rounds, which is the default of barograph.backup.every.
	roundSpan = 5 * time.Minute
)

// runBackup runs the measurements in a comma-separated list.
func (c *config) runBackup(ctx context.Context, out io.Writer, list string, r backupRun) error {
	all := map[string]func(context.Context, io.Writer, backupRun) error{
		"cpu": c.measureBackupCPU, "transfer": c.measureTransfers, "age": c.measureBackupAge,
	}
	return measurements[backupRun]{choices: "cpu, transfer or age", byName: all}.run(ctx, out, c.targets[0], list, r)
}

// spanPlan returns the plan of a fleet that is scraped for a span of time.
func (c *config) spanPlan(series int, begin time.Time, span time.Duration) plan {
	rounds := int(span / c.interval)
	return plan{
		series: series, rounds: rounds, interval: c.interval.Milliseconds(), perSeries: 1,
		end: begin.Add(time.Duration(rounds) * c.interval).UnixMilli(), batch: c.batch, conns: c.conns, seed: c.seed,
	}
}

// startWith starts Barograph on a directory, with further flags. Unless every is 0, it backs up to bucketOf(dir).
func (c *config) startWith(ctx context.Context, dir string, every time.Duration, flags ...string) (*server, error) {
	if every > 0 {
		text := fmt.Appendf(nil, "barograph:\n  backup: {url: %q, every: %ds}\n", "file://"+bucketOf(dir), int(every.Seconds()))
		if err := os.WriteFile(dir+".yml", text, 0o644); err != nil {
			return nil, err
		}
		flags = append(flags, "--config.file="+dir+".yml")
	}
	t := c.targets[0]
	t.args = func(dir, addr string) ([]string, error) {
		args, err := c.targets[0].args(dir, addr)
		return append(args, flags...), err
	}
	return start(ctx, t, dir)
}

// startEmpty is startWith on a new directory. The function that it returns stops the node, and removes its data and backups.
func (c *config) startEmpty(ctx context.Context, name string, every time.Duration, flags ...string) (*server, func(), error) {
	dir, err := c.fresh(name)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return nil, nil, err
	}
	s, err := c.startWith(ctx, dir, every, flags...)
	return s, func() {
		s.stop()
		_ = errors.Join(os.RemoveAll(dir), os.RemoveAll(bucketOf(dir))) // Only a -dir outlives the run.
	}, err
}

func bucketOf(dir string) string { return dir + "-backups" }

// backUp runs a round.
func (s *server) backUp(ctx context.Context) error {
	return post(ctx, "http://"+s.addr+"/api/v1/admin/backup")
}

// manifest is what bench needs of a backup's manifest.
type manifest struct {
	Time     int64
	Complete bool
	Days     []struct{ Maxt, Samples, Bytes int64 }
}

// newestManifest reads the manifest of the node's last backup. It returns os.ErrNotExist if there is none.
func (s *server) newestManifest() (m manifest, err error) {
	paths, err := filepath.Glob(filepath.Join(bucketOf(s.dir), "*", "manifests", "*.json.zst"))
	if err != nil || len(paths) == 0 {
		return m, errors.Join(err, os.ErrNotExist)
	}
	f, err := os.Open(slices.Max(paths))
	if err != nil {
		return m, err
	}
	defer f.Close()
	r, err := zstd.NewReader(f)
	if err != nil {
		return m, err
	}
	defer r.Close()
	err = json.NewDecoder(r).Decode(&m)
	return m, err
}

// backedUp returns the size of the newest backup's objects, after checking that it is complete and has all samples.
func (s *server) backedUp(samples int64) (bytes int64, err error) {
	m, err := s.newestManifest()
	if err != nil {
		return 0, err
	}
	got := int64(0)
	for _, d := range m.Days {
		got, bytes = got+d.Samples, bytes+d.Bytes
	}
	if !m.Complete || got < samples {
		return 0, fmt.Errorf("the backup has %d of %d samples (complete: %t)", got, samples, m.Complete)
	}
	return bytes, nil
}

// cpuOf returns the CPU time that the server uses during f.
func (s *server) cpuOf(f func() error) (time.Duration, error) {
	before, err := s.usage()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := s.usage()
	return after.cpu - before.cpu, err
}

// measureBackupCPU measures the three uploads of a sample: in an increment, with its two hours, and with its day. A node
// consolidates by the clock, so each is measured on samples of the age at which it happens.
func (c *config) measureBackupCPU(ctx context.Context, out io.Writer, r backupRun) error {
	series := r.seriesOr(100_000)
	ingestion, increments, err := c.measureIncrements(ctx, series)
	if err != nil {
		return fmt.Errorf("increments: %w", err)
	}
	const slot = 2 * time.Hour
	ofSlot, err := c.measurePeriod(ctx, c.spanPlan(series, time.Now().Add(-time.Hour-slot).Truncate(slot), slot))
	if err != nil {
		return fmt.Errorf("two hours: %w", err)
	}
	ofDay, err := c.measurePeriod(ctx, c.spanPlan(max(series/10, 1), time.Now().Add(-2*oneDay).Truncate(oneDay), oneDay))
	if err != nil {
		return fmt.Errorf("a day: %w", err)
	}
	fmt.Fprintf(out, "\nContinuous backup of %d series to a directory; the day has a tenth of them.\n\n", series)
	fmt.Fprintln(out, "| | CPU per sample, ns | Relative to ingestion |\n|---|---:|---:|")
	for _, row := range []struct {
		name string
		cpu  float64
	}{
		{"Ingestion without backups", ingestion},
		{"Increments every 5 minutes", increments},
		{"Consolidation of two hours", ofSlot.cpu},
		{"Consolidation of a day", ofDay.cpu},
		{"Backup in total", increments + ofSlot.cpu + ofDay.cpu},
	} {
		fmt.Fprintf(out, "| %s | %s | %.2f |\n", row.name, figure(row.cpu), row.cpu/ingestion)
	}
	fmt.Fprintf(out, "\nThe objects of the sealed day have %d bytes, %.2f times the %d of its part.\n", ofDay.objects, float64(ofDay.objects)/float64(ofDay.parts), ofDay.parts)
	fmt.Fprintf(out, "A round without writes reads %d samples, and uploads %d bytes.\n", ofDay.idleRead, ofDay.idleUploaded)
	return nil
}

func (r *backupRun) seriesOr(n int) int {
	if r.series > 0 {
		return r.series
	}
	return n
}

// measureIncrements sends the last hour to two nodes in turns, and has one of them run a round after each roundSpan of samples.
// It returns the other node's CPU time per sample in nanoseconds, and how much more this one needs.
func (c *config) measureIncrements(ctx context.Context, series int) (ingestion, increments float64, err error) {
	p := c.spanPlan(series, time.Now().Add(-time.Hour), time.Hour)
	p.live = true // No samples wait for the next round.
	r, err := newRecorder(c.dir, p)
	if err != nil {
		return 0, 0, err
	}
	defer r.rec.file.Close()
	var nodes [2]*server
	var cpu [2]time.Duration
	for i, every := range []time.Duration{0, oneDay} {
		s, remove, err := c.startEmpty(ctx, fmt.Sprint("increments-", i), every)
		if err != nil {
			return 0, 0, err
		}
		defer remove()
		nodes[i] = s
	}
	for r.round < p.rounds {
		if err := errors.Join(r.forget(), r.record(min(max(int(roundSpan/c.interval), 1), p.rounds-r.round))); err != nil {
			return 0, 0, err
		}
		for i, s := range nodes {
			spent, err := s.cpuOf(func() error {
				_, err := load(ctx, []*server{s}, r.rec, c.conns)
				if err == nil && i == 1 {
					err = s.backUp(ctx)
				}
				if err == nil && r.round == p.rounds {
					err = s.flush(ctx, s)
				}
				return err
			})
			if err != nil {
				return 0, 0, err
			}
			cpu[i] += spent
		}
	}
	_, err = nodes[1].backedUp(r.rec.samples)
	return float64(cpu[0]) / float64(r.rec.samples), float64(cpu[1]-cpu[0]) / float64(r.rec.samples), err
}

// periodCost has the figures of a period's consolidation.
type periodCost struct {
	cpu                    float64 // ns per sample
	objects, parts         int64   // bytes in the backup, and on the node
	idleRead, idleUploaded int64   // samples and bytes of the following round
}

// measurePeriod ingests a period that is old enough to be consolidated, and measures the round that uploads it.
func (c *config) measurePeriod(ctx context.Context, p plan) (cost periodCost, err error) {
	p.perSeries = 40
	rec, err := record(c.dir, p)
	if err != nil {
		return cost, err
	}
	defer rec.file.Close()
	s, remove, err := c.startEmpty(ctx, "period", oneDay)
	if err != nil {
		return cost, err
	}
	defer remove()
	if err := s.backUp(ctx); err != nil { // The next round is due in a day.
		return cost, err
	}
	if _, err := load(ctx, []*server{s}, rec, c.conns); err != nil {
		return cost, err
	}
	if err := s.flush(ctx, s); err != nil {
		return cost, err
	}
	if _, err := s.seal(ctx, s); err != nil {
		return cost, err
	}
	spent, err := s.cpuOf(func() error { return errors.Join(s.backUp(ctx), s.backUp(ctx)) }) // The second finishes what is left.
	if err != nil {
		return cost, err
	}
	cost.cpu = float64(spent) / float64(rec.samples)
	if cost.objects, err = s.backedUp(rec.samples); err != nil {
		return cost, err
	}
	before, err := s.metrics(ctx)
	if err == nil {
		err = s.backUp(ctx)
	}
	if err != nil {
		return cost, err
	}
	after, err := s.metrics(ctx)
	grown := func(name string) int64 { return int64(after[name] - before[name]) }
	cost.parts = int64(after["barograph_storage_parts_bytes"])
	cost.idleRead, cost.idleUploaded = grown("barograph_backup_read_samples_total"), grown("barograph_backup_uploaded_bytes_total")
	return cost, err
}

// measureBackupAge writes in real time for two intervals, and watches the newest sample in the bucket.
func (c *config) measureBackupAge(ctx context.Context, out io.Writer, r backupRun) error {
	if r.every < 2*c.interval {
		return fmt.Errorf("invalid time between backups %s: must be at least twice the -interval", r.every)
	}
	p := c.spanPlan(r.seriesOr(100_000), time.Now(), 3*r.every+4*c.interval)
	p.live, p.conns = true, 1
	rec, err := record(c.dir, p)
	if err != nil {
		return err
	}
	defer rec.file.Close()
	s, remove, err := c.startEmpty(ctx, "age", r.every)
	if err != nil {
		return err
	}
	defer remove()
	g, ctx := errgroup.WithContext(ctx)
	feeding, stop := context.WithCancel(ctx)
	g.Go(func() error {
		if err := feed(feeding, []*server{s}, rec, 0, len(rec.requests)); feeding.Err() == nil {
			return errors.Join(err, errors.New("the samples ended before the second backup"))
		}
		return nil
	})
	var oldest time.Duration
	g.Go(func() (err error) {
		defer stop()
		oldest, err = s.watchBackupAge(ctx)
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nWith %d series, scraped every %s and backed up every %s, the newest sample in the bucket is at most %.1f s old.\n",
		p.series, c.interval, r.every, oldest.Seconds())
	return nil
}

// watchBackupAge returns the age of the newest sample of the first backup that has any, at the moment when the next one appears.
func (s *server) watchBackupAge(ctx context.Context) (time.Duration, error) {
	newest := int64(math.MinInt64)
	for pause(ctx, 100*time.Millisecond) {
		m, err := s.newestManifest()
		switch {
		case errors.Is(err, os.ErrNotExist):
		case err != nil:
			return 0, err
		case len(m.Days) == 0:
		case newest == math.MinInt64:
			newest = m.Days[len(m.Days)-1].Maxt
		case m.Days[len(m.Days)-1].Maxt > newest:
			return time.Since(time.UnixMilli(newest)), nil
		}
	}
	return 0, ctx.Err()
}
