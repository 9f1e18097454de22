package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/storagetest"
)

// scraped is a node that takes samples of some 20,000 series by remote write, one each 15 seconds.
type scraped struct {
	b     *testing.B
	node  *Node
	fleet *storagetest.Fleet
	at    time.Time // of the next samples
}

func newScraped(b *testing.B, at time.Time) *scraped {
	return &scraped{b, startBench(b, "barograph: {self_scrape: {enabled: false}}"), storagetest.NewFleet(storagetest.FleetOptions{Hosts: 40, Jitter: 20}), at}
}

// startBench runs a node until the benchmark ends.
func startBench(b *testing.B, text string, changes ...func(*Config)) *Node {
	dir := b.TempDir()
	file := filepath.Join(dir, "barograph.yml")
	require.NoError(b, os.WriteFile(file, []byte(text), 0o600))
	cfg := Config{
		ConfigFile: file, Name: "test", Storage: config.StorageFlags{Path: filepath.Join(dir, "data")},
		Web: config.WebFlags{ListenAddresses: []string{"127.0.0.1:0"}},
	}
	for _, change := range changes {
		change(&cfg)
	}
	n, err := New(cfg)
	require.NoError(b, err)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	b.Cleanup(func() {
		stop()
		require.NoError(b, <-done)
	})
	require.Eventually(b, n.Ready, patience, time.Millisecond)
	return n
}

// minute returns the requests with the samples of the next minute.
func (s *scraped) minute() (samples int, bodies [][]byte) {
	for end := s.at.Add(time.Minute); s.at.Before(end); s.at = s.at.Add(15 * time.Second) {
		points := s.fleet.Scrape(nil, s.at.UnixMilli())
		samples += len(points)
		for len(points) > 0 {
			part := points[:min(len(points), 2000)]
			points = points[len(part):]
			var q prompb.WriteRequest
			for _, p := range part {
				ts := prompb.TimeSeries{Samples: []prompb.Sample{{Value: p.V, Timestamp: p.T}}}
				for name, value := range s.fleet.Series()[p.Series].Labels.All() {
					ts.Labels = append(ts.Labels, prompb.Label{Name: string(name), Value: string(value)})
				}
				q.Timeseries = append(q.Timeseries, ts)
			}
			text, err := q.Marshal()
			require.NoError(s.b, err)
			bodies = append(bodies, snappy.Encode(nil, text))
		}
	}
	return samples, bodies
}

// post sends requests, and returns the CPU time for them and the last answer.
func (s *scraped) post(path string, bodies ...[]byte) (took time.Duration, answer []byte) {
	root, begin := s.node.root(), cpuTime()
	for _, body := range bodies {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path, bytes.NewReader(body))
		r.Header = source.Standby{}.Header()
		root.ServeHTTP(w, r)
		require.Equal(s.b, 2, w.Code/100, "%s", w.Body)
		answer = w.Body.Bytes()
	}
	return cpuTime() - begin, answer
}

// BenchmarkFollowed compares the CPU time of a region for its copy, which asks each minute, with that for taking the same
// samples in.
func BenchmarkFollowed(b *testing.B) {
	const before = 20 // minutes
	s := newScraped(b, time.Now().Add(-2*time.Hour))
	var mark standby.Cursor
	records := uint64(0)
	followed := func() (took time.Duration, size int) {
		changes, answer := s.post(source.Path, (&wire.Request{Cursor: mark.Stamp}).Append(nil))
		r, _, err := wire.NewReader(bytes.NewReader(answer))
		require.NoError(b, err)
		event, err := r.Next()
		require.NoError(b, err)
		mark = mark.Learn(event.Changes, s.at, feed.Retention{Samples: 2 * time.Hour, Longest: 2 * time.Hour})
		q := wire.Request{Session: 1, Records: records, MaxBytes: math.MaxInt64, TimeRanges: mark.Newest()}
		samples, sent := s.post(source.Path, q.Append(nil))
		for r, _, err = wire.NewReader(bytes.NewReader(sent)); !errors.Is(err, io.EOF); event, err = r.Next() {
			require.NoError(b, err)
			if event.Record != nil {
				records++
			}
		}
		mark.Backlog = nil
		return changes + samples, len(answer) + len(sent)
	}
	for range before {
		_, bodies := s.minute()
		s.post("/api/v1/write", bodies...)
	}
	followed()
	var taken, given time.Duration
	samples, size := 0, 0
	for b.Loop() {
		more, bodies := s.minute()
		took, _ := s.post("/api/v1/write", bodies...)
		gave, bytes := followed()
		samples, taken, given, size = samples+more, taken+took, given+gave, size+bytes
	}
	b.ReportMetric(float64(taken)/float64(samples), "taken-ns/sample")
	b.ReportMetric(float64(given)/float64(samples), "given-ns/sample")
	b.ReportMetric(float64(given)/float64(taken), "given/taken")
	b.ReportMetric(float64(size)/float64(samples), "bytes/sample")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkCatchUp has a copy read an hour of samples, as after a cut.
func BenchmarkCatchUp(b *testing.B) {
	s := newScraped(b, time.Now().Add(-time.Hour))
	samples := 0
	for s.at.Before(time.Now()) {
		more, bodies := s.minute()
		s.post("/api/v1/write", bodies...)
		samples += more
	}
	for b.Loop() {
		begin := time.Now()
		n := startBench(b, fmt.Sprintf("barograph: {follow: {urls: ['http://%s'], rate: 1GiB}}", s.node.Addresses()[0]))
		require.Eventually(b, func() bool {
			c := n.standbyStatus()
			return c != nil && c.Until.After(begin) && c.BacklogSeconds == 0
		}, 10*time.Minute, 10*time.Millisecond)
	}
	b.ReportMetric(float64(samples), "samples")
}
