package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	counterInterval = 30 * time.Second
	// counterRetention keeps all data of the scenario "long-windows".
	counterRetention = 10 * 365 * oneDay
)

// counters are the series m{id="0"} and so on. Each grows at its own rate with some jitter, so the results of queries are known.
type counters struct {
	series       int
	start, today time.Time // midnights in UTC
}

// growth returns by how much a counter grows between two samples, on average.
func (counters) growth(id int) int64 { return int64(10 + id%200) }

// samples returns the samples of a counter for the intervals in [from, to).
func (d counters) samples(id int, from, to time.Time) (times []int64, values []float64) {
	interval := counterInterval.Milliseconds()
	offset := d.start.UnixMilli() + 1 + int64(id)%(interval-1)
	first, end := int64(from.Sub(d.start)/counterInterval), int64(to.Sub(d.start)/counterInterval)
	jitter := rand.New(rand.NewPCG(uint64(id), uint64(first)))

	times, values = make([]int64, 0, end-first), make([]float64, 0, end-first)
	for n := first; n < end; n++ {
		times = append(times, offset+n*interval)
		values = append(values, float64(n*d.growth(id)+jitter.Int64N(d.growth(id))))
	}
	return times, values
}

// sumAt returns the expected sum of all counters at a time.
func (d counters) sumAt(t time.Time) (sum float64) {
	for id := range d.series {
		sum += float64(d.growth(id)) * float64(t.Sub(d.start)) / float64(counterInterval)
	}
	return sum
}

// history returns a data directory below parent that has all days before today. It reuses the one of an earlier run.
func (d counters) history(ctx context.Context, parent string) (string, error) {
	dir := filepath.Join(parent, fmt.Sprintf("counters-%d-%s-%s", d.series, d.start.Format(time.DateOnly), d.today.Format(time.DateOnly)))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}

	// An interrupted run must leave nothing that the next one would reuse.
	unfinished, err := os.MkdirTemp(parent, "unfinished-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(unfinished)

	progress("long-windows: write %s", dir)
	db, err := storage.Open(unfinished, storage.Options{Retention: counterRetention})
	if err != nil {
		return "", err
	}
	if err := errors.Join(d.importDays(ctx, db), db.Close()); err != nil {
		return "", err
	}
	return dir, os.Rename(unfinished, dir)
}

func (d counters) importDays(ctx context.Context, db *storage.DB) error {
	const chunkSpan = 2 * slot // Sealing joins chunks up to 512 samples.
	for day := d.start; day.Before(d.today); day = day.Add(oneDay) {
		all := make([]chunk.Series, d.series)
		for id := range all {
			labels := series.FromStrings("__name__", "m", "id", strconv.Itoa(id))
			all[id] = chunk.Series{Fingerprint: labels.Fingerprint(), Labels: labels}
			for from := day; from.Before(day.Add(oneDay)); from = from.Add(chunkSpan) {
				times, values := d.samples(id, from, from.Add(chunkSpan))
				encoded, _ := chunk.EncodeFloats(nil, times, values)
				all[id].Chunks = append(all[id].Chunks, encoded)
			}
		}

		slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
		if _, err := db.Import(ctx, &seriesList{all: all}); err != nil {
			return fmt.Errorf("import %s: %w", day.Format(time.DateOnly), err)
		}
	}
	return db.Seal(ctx)
}

// write sends the samples of [from, to) by remote write.
func (d counters) write(ctx context.Context, s *server, from, to time.Time) error {
	const seriesPerRequest = 200
	for from.Before(to) {
		until := from.Add(min(slot, to.Sub(from)))
		for first := 0; first < d.series; first += seriesPerRequest {
			var req prompb.WriteRequest
			for id := first; id < min(first+seriesPerRequest, d.series); id++ {
				req.Timeseries = append(req.Timeseries, d.timeSeries(id, from, until))
			}
			raw, err := req.Marshal()
			if err != nil {
				return err
			}
			if err := push(ctx, s, s2.EncodeSnappy(nil, raw)); err != nil {
				return err
			}
		}
		from = until
	}
	return nil
}

func (d counters) timeSeries(id int, from, to time.Time) prompb.TimeSeries {
	times, values := d.samples(id, from, to)
	samples := make([]prompb.Sample, len(times))
	for i, t := range times {
		samples[i] = prompb.Sample{Timestamp: t, Value: values[i]}
	}
	return prompb.TimeSeries{Labels: []prompb.Label{{Name: "__name__", Value: "m"}, {Name: "id", Value: strconv.Itoa(id)}}, Samples: samples}
}

// seriesList is a chunk.SeriesSet of sorted series in memory.
type seriesList struct {
	all  []chunk.Series
	next int
}

func (s *seriesList) Next() bool {
	s.next++
	return s.next <= len(s.all)
}

func (s *seriesList) At() chunk.Series { return s.all[s.next-1] }
func (s *seriesList) Err() error       { return nil }
func (s *seriesList) Close() error     { return nil }
