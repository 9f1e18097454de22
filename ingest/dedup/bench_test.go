package dedup

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/storage/frame"
)

// nothing is a store that discards samples.
type nothing struct{ *memory }

func (nothing) Append(context.Context, *frame.Frame) ([]frame.Rejected, error) { return nil, nil }

// BenchmarkWriter measures the Writer with samples of known series: without elections, of the elected replica, and of a
// standby.
func BenchmarkWriter(b *testing.B) {
	const count, perBatch = 500_000, 2000
	for _, c := range []struct{ name, replica string }{{"off", "a"}, {"elected", "a"}, {"left out", "b"}} {
		b.Run(c.name, func(b *testing.B) {
			var opts ingest.Options
			if c.name != "off" {
				e := newBenchElections(b)
				opts.Elector = e
			}
			w, err := ingest.NewWriter(nothing{newMemory()}, opts)
			require.NoError(b, err)
			now := time.Now().UnixMilli()
			first := &ingest.Batch{FromSender: true}
			add(first, pairs("__name__", "first", "cluster", "p", "__replica__", "a"), now, 1)
			_, err = w.Append(b.Context(), first)
			require.NoError(b, err)
			order := rand.New(rand.NewPCG(1, 1)).Perm(count)
			var batches []*ingest.Batch
			for part := range slices.Chunk(order, perBatch) {
				batch := &ingest.Batch{FromSender: true}
				for _, i := range part {
					add(batch, pairs("__name__", fmt.Sprint("x", i), "cluster", "p", "__replica__", c.replica), now, 1)
				}
				batches = append(batches, batch)
			}
			var scratch ingest.Batch
			send := func(i int) {
				runs := scratch.Runs
				scratch = *batches[i%len(batches)]
				scratch.Runs = append(runs[:0], scratch.Runs...) // Append changes the runs.
				if _, err := w.Append(b.Context(), &scratch); err != nil {
					b.Fatal(err)
				}
			}
			for i := range batches {
				send(i)
			}
			b.ReportAllocs()
			begin, i := cpuTime(), 0
			for b.Loop() {
				send(i)
				i++
			}
			b.ReportMetric(float64(cpuTime()-begin)/float64(i*perBatch), "cpu-ns/sample")
		})
	}
}

// BenchmarkKeep measures a remote write request of 2,000 samples, of the elected replica and of a standby, with and without
// buffering.
func BenchmarkKeep(b *testing.B) {
	const samples = 2000
	for _, replica := range []string{"a", "b"} {
		for _, keep := range []bool{false, true} {
			b.Run(fmt.Sprintf("replica=%s/keep=%v", replica, keep), func(b *testing.B) {
				e := newBenchElections(b)
				w, err := ingest.NewWriter(nothing{newMemory()}, ingest.Options{Elector: e})
				require.NoError(b, err)
				limits, err := limit.New(limit.Options{}, nil)
				require.NoError(b, err)
				var h http.Handler = remotewrite.New(w, intake.New(limits, nil))
				if keep {
					h = e.Keep(h)
				}
				body := func(replica string) []byte {
					req := &prompb.WriteRequest{}
					for i := range samples {
						req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
							Labels: []prompb.Label{
								{Name: "__name__", Value: fmt.Sprint("http_requests_total_", i%50)},
								{Name: "__replica__", Value: replica},
								{Name: "cluster", Value: "p"},
								{Name: "handler", Value: fmt.Sprint("/api/v1/", i%7)},
								{Name: "instance", Value: fmt.Sprintf("10.0.%d.%d:9100", i%13, i)},
								{Name: "job", Value: "node"},
							},
							Samples: []prompb.Sample{{Timestamp: time.Now().UnixMilli(), Value: float64(i * i)}},
						})
					}
					data, err := req.Marshal()
					require.NoError(b, err)
					return snappy.Encode(nil, data)
				}
				send := func(body []byte) {
					r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
					h.ServeHTTP(&discardedResponse{header: http.Header{}}, r)
				}
				send(body("a"))
				request := body(replica)
				b.ReportAllocs()
				begin, n := cpuTime(), 0
				for b.Loop() {
					if send(request); n%100 == 0 {
						e.review(b.Context())
					}
					n++
				}
				b.ReportMetric(float64(cpuTime()-begin)/float64(n*samples), "cpu-ns/sample")
				b.ReportMetric(float64(len(request))/samples, "bytes/sample")
			})
		}
	}
}

func newBenchElections(b *testing.B) *Elections {
	table := NewTable()
	e, err := New(table, Options{Propose: func(_ context.Context, c []byte) ([]byte, error) { return table.Apply(c), nil }})
	require.NoError(b, err)
	return e
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
