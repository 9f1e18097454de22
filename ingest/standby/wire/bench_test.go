package wire

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/wal"
)

// cpuTime returns the CPU time used by the process, which depends less on other load than wall time.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkMinute sends each minute's samples of some 20,000 series that are scraped every 15 s, from the storage to records.
func BenchmarkMinute(b *testing.B) {
	ctx, stop := context.WithCancel(context.Background())
	db, err := storage.Open(b.TempDir(), storage.Options{WALSync: wal.Off})
	require.NoError(b, err)
	done := make(chan error)
	go func() { done <- db.Run(ctx) }()
	b.Cleanup(func() {
		stop()
		require.NoError(b, <-done)
		require.NoError(b, db.Close())
	})
	fleet := storagetest.NewFleet(storagetest.FleetOptions{Hosts: 40, Jitter: 20})
	sets := make([]series.Labels, len(fleet.Series()))
	for i, s := range fleet.Series() {
		sets[i] = s.Labels
	}
	refs, err := db.Refs(ctx, nil, sets)
	require.NoError(b, err)
	const minute = 60_000
	at := time.Now().UnixMilli() / 7_200_000 * 7_200_000
	scrape := func() {
		for range 4 {
			f := &frame.Frame{}
			for _, p := range fleet.Scrape(nil, at+7_500) {
				f.Refs, f.Times, f.Values = append(f.Refs, refs[p.Series]), append(f.Times, p.T), append(f.Values, p.V)
			}
			_, err := db.Append(ctx, f)
			require.NoError(b, err)
			at += 15_000
		}
	}
	p, samples, bytes, cpu := NewPacker(), 0, 0, time.Duration(0)
	for range 40 {
		scrape()
	}
	for n := 0; b.Loop(); n++ {
		scrape()
		begin := cpuTime()
		set, err := db.Select(ctx, series.Selector{Mint: at - minute, Maxt: at - 1})
		require.NoError(b, err)
		sent, size := 0, 0
		sent, err = p.Pack(set, series.Span{Mint: at - minute, Maxt: at - 1}, func(record []byte) error {
			size += len(record)
			return nil
		})
		require.NoError(b, err)
		require.NoError(b, set.Close())
		if n > 0 { // The first one has all labels.
			cpu, samples, bytes = cpu+cpuTime()-begin, samples+sent, bytes+size
		} else {
			b.Logf("the first minute: %.2f bytes a sample", float64(size)/float64(sent))
		}
	}
	b.ReportMetric(float64(cpu)/float64(samples), "cpu-ns/sample")
	b.ReportMetric(float64(bytes)/float64(samples), "bytes/sample")
	b.ReportMetric(0, "ns/op")
}
