package storage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

const (
	monthDays          = 30
	windowsPerDay      = int(dayMillis / windowWidth)
	seriesPerContainer = 30
)

// monthLoad is a downsampled month of containers with labels like cAdvisor's. A third each of their series are counters, gauges and
// constants, scraped every 15 s with some jitter.
type monthLoad struct {
	series int
	// shortLived series have the windows of one hour, so that their cost is that of a series. The others last all month.
	shortLived bool
	// moved says that the month is divided into parts by series, as after a move, and not by days.
	moved bool
}

func monthJob() downsampleJob {
	return downsampleJob{start: monthOf(midnight), end: monthEnd(midnight), width: windowWidth}
}

// shape returns the windows and the one-day windows of a kind of series, for some days of the month.
func (l monthLoad) shape(tb testing.TB, kind, firstDay, days int) (windows, daily []chunk.Chunk) {
	length := dayMillis
	if l.shortLived {
		length = hour
	}
	finish := downsampleTo(windowWidth, new(int64))

	var all []chunk.Chunk
	value := 1e8
	for day := firstDay; day < firstDay+days; day++ {
		jitter, noise := rand.New(rand.NewPCG(uint64(day), 0)), rand.New(rand.NewPCG(uint64(day), 1))
		var b chunk.Builder
		for at := int64(1000); at < length; at += 15_000 {
			switch kind {
			case 0:
				value += float64(noise.IntN(1000))
			case 1:
				value += float64(noise.IntN(1000) - 500)
			}
			t := monthOf(midnight) + int64(day)*dayMillis + at + max(jitter.Int64N(50)-44, 0)
			require.NoError(tb, b.Append(series.Sample{T: t, V: value}))
		}
		ofDay, _, err := finish(chunk.Series{Chunks: b.Close(nil)})
		require.NoError(tb, err)
		all = append(all, ofDay...)
	}

	windows, daily, err := finish(chunk.Series{Chunks: all})
	require.NoError(tb, err)
	return windows, daily
}

func (l monthLoad) labels() []chunk.Series {
	all := make([]chunk.Series, l.series)
	for i := range all {
		container := i / seriesPerContainer
		r := rand.New(rand.NewPCG(uint64(container), 2))
		id := fmt.Sprintf("%016x%016x%016x%016x", r.Uint64(), r.Uint64(), r.Uint64(), r.Uint64())
		ls := series.FromStrings(
			"__name__", fmt.Sprint("container_metric_", i%seriesPerContainer), "container", "app",
			"id", "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod"+id[:36]+".slice/cri-containerd-"+id+".scope",
			"image", fmt.Sprint("registry.example.com/app:", container%100), "instance", fmt.Sprint("node-", container%200), "job", "kubelet",
			"name", id, "namespace", fmt.Sprint("team-", container%50), "pod", "app-"+id[:15],
		)
		all[i] = chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
	}
	return all
}

// open returns a DB that has the month in monthDays parts.
func (l monthLoad) open(tb testing.TB) *running {
	opened, err := Open(tb.TempDir(), Options{Retention: century, WALSync: wal.Off})
	require.NoError(tb, err)
	db := start(opened)
	tb.Cleanup(db.stop)

	type shapeKey struct{ kind, firstDay int }
	shapes := map[shapeKey][2][]chunk.Chunk{}
	all := l.labels()
	for n := range monthDays {
		name := keys.Part{Tier: keys.M5, Start: monthOf(midnight), Seq: db.parts.nextSeq}
		db.parts.nextSeq++
		if !l.moved {
			name.Start += int64(n) * dayMillis
		}
		builders := []*block.Builder{
			db.newBuilder(block.Meta{Part: name, ShardBits: db.ShardBits()}),
			db.newBuilder(block.Meta{Part: daysOf(name), ShardBits: db.ShardBits()}),
		}

		for i, s := range all {
			firstDay, days := l.daysIn(n, i, s.Fingerprint)
			if days == 0 {
				continue
			}
			key := shapeKey{kind: i % 3, firstDay: firstDay}
			if _, ok := shapes[key]; !ok {
				windows, daily := l.shape(tb, key.kind, firstDay, days)
				shapes[key] = [2][]chunk.Chunk{windows, daily}
			}
			for k, b := range builders {
				s.Chunks = slices.Clone(shapes[key][k])
				require.NoError(tb, b.Add(s))
			}
		}

		_, parts, err := db.ingest(tb.Context(), builders)
		require.NoError(tb, err)
		db.parts.add(parts...)
	}
	return db
}

// daysIn returns the days of series i that part n has.
func (l monthLoad) daysIn(n, i int, fingerprint series.Fingerprint) (first, days int) {
	born := i / seriesPerContainer % monthDays
	switch {
	case l.moved && int(fingerprint.Shard(DefaultShardBits))*monthDays>>DefaultShardBits != n:
		return 0, 0
	case l.moved && l.shortLived:
		return born, 1
	case l.moved:
		return 0, monthDays
	case l.shortLived && born != n:
		return 0, 0
	}
	return n, 1
}

// BenchmarkMonthlyMerge reports the CPU time of merging a month. Run it with -benchtime 1x.
func BenchmarkMonthlyMerge(b *testing.B) {
	for _, c := range []struct {
		name string
		load monthLoad
	}{
		{"days/lasting", monthLoad{series: 500}},
		{"moved/lasting", monthLoad{series: 500, moved: true}},
		{"days/short-lived", monthLoad{series: 30_000, shortLived: true}},
		{"moved/short-lived", monthLoad{series: 30_000, shortLived: true, moved: true}},
	} {
		for _, factor := range []int{1, 10} {
			load := c.load
			load.series *= factor
			b.Run(fmt.Sprintf("%s/series=%d", c.name, load.series), func(b *testing.B) {
				var used time.Duration
				for range b.N {
					db := load.open(b)
					begin := cpuTime()
					require.NoError(b, runJob(b.Context(), db.DB, monthJob()))
					used += cpuTime() - begin
					db.stop()
				}

				perSeries := float64(used.Nanoseconds()) / float64(b.N*load.series)
				if load.shortLived {
					b.ReportMetric(perSeries, "cpu-ns/series")
				} else {
					b.ReportMetric(perSeries/float64(monthDays*windowsPerDay), "cpu-ns/window")
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// BenchmarkFlushDuringMerge reports how long a flush takes by itself, and when a monthly merge has just begun. Run it with
// -benchtime 1x.
func BenchmarkFlushDuringMerge(b *testing.B) {
	const active, samples = 50_000, 120
	var alone, beside time.Duration
	for range b.N {
		db := monthLoad{series: 5000}.open(b)
		fill := func(from int64) {
			refs := define(b, db.DB, active)
			for n := range int64(samples) {
				put(b, db.DB, noisy(refs, from+n*15_000))
			}
		}
		flush := func() time.Duration {
			begin := time.Now()
			require.NoError(b, db.Flush(b.Context()))
			return time.Since(begin)
		}

		fill(monthEnd(midnight))
		alone += flush()

		fill(monthEnd(midnight) + testSlot)
		begun, merged := make(chan struct{}), make(chan error)
		ctx := newTripwire(b.Context(), 1, func() { close(begun) })
		go func() { merged <- runJob(ctx, db.DB, monthJob()) }()
		<-begun
		beside += flush()
		require.NoError(b, <-merged)
		db.stop()
	}
	b.ReportMetric(alone.Seconds()/float64(b.N), "s/flush-alone")
	b.ReportMetric(beside.Seconds()/float64(b.N), "s/flush-during-merge")
	b.ReportMetric(0, "ns/op")
}
