//go:build !race

package e2e

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

// This file has the fixtures with histograms that release 0.8.0 has accepted, but could not flush, query, downsample or restore. Each
// is the data directory of a standalone node that was killed, its backup, or both. The samples have fixed times, except for those that
// were scraped or pushed, and those of the fixture that is only a backup.

// oddDay is when the first samples of all series were taken. It is long past, so that the day is due for downsampling.
var oddDay = time.Date(2026, time.June, 1, 10, 0, 10, 0, time.UTC)

const (
	// oddRetention makes oddDay due. A node downsamples by itself only an hour after its start.
	oddRetention = "--storage.retention=2d,5m:100y"

	ordinarySeries  = 1000
	ordinarySamples = 7
	wideHistograms  = 7
	wideBuckets     = 10_000 // the default limit
	// exposedBuckets exceeds that limit, which 0.8.0 did not apply to scrapes and pushes.
	exposedBuckets = 12_000
)

// A location is where a fixture has its histograms.
type location string

const (
	inWAL         location = "wal"
	inOpenChunk   location = "open-chunk"   // of a checkpoint
	inClosedChunk location = "closed-chunk" // of a checkpoint
	inParts       location = "parts"
	// inBackup has recent samples, since the backups of 0.8.0 read older ones, and then fail at the wide histograms.
	inBackup location = "backup"
)

// An oddFixture has some histograms among ordinary series, of which half were created before them.
type oddFixture struct {
	// wide selects the seven gauges that stop all flushes of 0.8.0. The other fixtures have all other odd histograms.
	wide     bool
	location location
}

var oddFixtures = []oddFixture{
	{wide: true, location: inWAL},
	{wide: true, location: inOpenChunk},
	{wide: true, location: inClosedChunk},
	{wide: true, location: inBackup},
	{location: inWAL},
	{location: inParts},
}

func (f oddFixture) String() string {
	if f.wide {
		return "wide-in-" + string(f.location)
	}
	return "odd-in-" + string(f.location)
}

func (f oddFixture) name() release { return release08 + release("-"+f.String()) }

func (f oddFixture) hasDirectory() bool { return f.location != inBackup }

func (f oddFixture) hasBackup() bool { return f.location == inBackup || !f.wide }

// shifted adds some milliseconds to all timestamps.
func shifted(all []prompb.TimeSeries, by int64) []prompb.TimeSeries {
	for _, s := range all {
		for i := range s.Samples {
			s.Samples[i].Timestamp += by
		}
		for i := range s.Histograms {
			s.Histograms[i].Timestamp += by
		}
	}
	return all
}

// oddTime returns the timestamp of a series' sample with this number.
func oddTime(number int) int64 {
	return oddDay.Add(time.Duration(number) * 15 * time.Second).UnixMilli()
}

// ordinary returns the ordinary series with the numbers [from, to).
func ordinary(from, to int) (all []prompb.TimeSeries) {
	for i := from; i < to; i++ {
		s := prompb.TimeSeries{Labels: []prompb.Label{{Name: "__name__", Value: "ordinary"}, {Name: "i", Value: strconv.Itoa(i)}}}
		for n := range ordinarySamples {
			s.Samples = append(s.Samples, prompb.Sample{Timestamp: oddTime(n), Value: float64(i + n)})
		}
		all = append(all, s)
	}
	return all
}

// histogramSeries returns a series with one further label, and histograms from oddDay on.
func histogramSeries(metric, label, value string, histograms ...histogram.Histogram) prompb.TimeSeries {
	s := prompb.TimeSeries{Labels: []prompb.Label{{Name: "__name__", Value: metric}, {Name: label, Value: value}}}
	for n, h := range histograms {
		s.Histograms = append(s.Histograms, prompb.FromIntHistogram(oddTime(n), &h))
	}
	return s
}

// filled returns h with the same number of observations in each bucket of its positive spans.
func filled(h histogram.Histogram, observations int64) histogram.Histogram {
	for _, span := range h.PositiveSpans {
		h.PositiveBuckets = append(h.PositiveBuckets, make([]int64, span.Length)...)
	}
	if len(h.PositiveBuckets) > 0 {
		h.PositiveBuckets[0] = observations // The others are differences.
	}
	h.Count, h.Sum = uint64(observations)*uint64(len(h.PositiveBuckets)), 1
	return h
}

// gaugeHistogram returns a gauge histogram with one observation in each bucket.
func gaugeHistogram(schema int32, spans ...histogram.Span) histogram.Histogram {
	return filled(histogram.Histogram{CounterResetHint: histogram.GaugeType, Schema: schema, PositiveSpans: spans}, 1)
}

// withThreshold returns four samples of a counter histogram with a zero threshold.
func withThreshold(threshold float64) (all []histogram.Histogram) {
	for n := range int64(4) {
		all = append(all, filled(histogram.Histogram{ZeroThreshold: threshold, PositiveSpans: []histogram.Span{{Length: 2}}}, n+1))
	}
	return all
}

// histograms returns the series that the fixture has got by remote write.
func (f oddFixture) histograms() []prompb.TimeSeries {
	if f.wide {
		// No two have a bucket in common, so their chunk has more than its readers in 0.8.0 accept.
		var moving []histogram.Histogram
		for i := range int32(wideHistograms) {
			moving = append(moving, gaugeHistogram(8, histogram.Span{Offset: (i - 4) * wideBuckets, Length: wideBuckets}))
		}
		if f.location == inClosedChunk { // Another schema closes the chunk.
			moving = append(moving, gaugeHistogram(0, histogram.Span{Length: 2}))
		}
		return []prompb.TimeSeries{histogramSeries("odd_wide", "pod", "odd", moving...)}
	}

	// Each has 3,000 spans of one bucket, and their chunk has 15,000.
	var sparse []histogram.Histogram
	for i := range int32(5) {
		spans := slices.Repeat([]histogram.Span{{Offset: 19, Length: 1}}, 3000)
		spans[0].Offset = 2*i - 40_000
		sparse = append(sparse, gaugeHistogram(8, spans...))
	}

	const farIndex = 1<<30 + 5 // Twice this does not fit into the offset of a span.
	emptySpan, twoBuckets := histogram.Span{}, histogram.Span{Length: 2}
	idle := filled(histogram.Histogram{PositiveSpans: []histogram.Span{emptySpan}}, 0)
	nanDelta, narrowDelta := gaugeHistogram(0, twoBuckets), gaugeHistogram(0, twoBuckets)
	nanDelta.ZeroThreshold, narrowDelta.ZeroThreshold = math.NaN(), 0.001

	return []prompb.TimeSeries{
		histogramSeries("odd_sparse", "pod", "odd", sparse...),
		histogramSeries("odd_distant", "pod", "odd",
			gaugeHistogram(0, histogram.Span{Offset: -farIndex, Length: 1}), gaugeHistogram(0, histogram.Span{Offset: farIndex, Length: 1})),

		// An aggregation adds each of these to an ordinary histogram.
		histogramSeries("odd_empty_span", "pod", "a", idle, idle, idle, idle),
		histogramSeries("odd_empty_span", "pod", "b", withThreshold(0)...),
		histogramSeries("odd_nan_threshold", "pod", "a", withThreshold(math.NaN())...),
		histogramSeries("odd_nan_threshold", "pod", "b", withThreshold(0.001)...),
		histogramSeries("odd_negative_threshold", "pod", "a", withThreshold(-1)...),
		histogramSeries("odd_negative_threshold", "pod", "b", withThreshold(0.001)...),

		// Downsampling adds up the deltas of a window.
		histogramSeries("odd_delta_empty_span", "__temporality__", "delta", gaugeHistogram(0, emptySpan), gaugeHistogram(1, twoBuckets)),
		histogramSeries("odd_delta_nan_threshold", "__temporality__", "delta", nanDelta, narrowDelta),
	}
}

// writeDistantDeltas sends two deltas by OTLP whose buckets are more than 2^31 apart.
func (r *region) writeDistantDeltas() {
	const point = `{"timeUnixNano":"%d000000","count":"1","sum":1,"scale":%d,"positive":{"offset":%d,"bucketCounts":["1"]}}`
	r.writeExponentialHistograms("odd_delta_distant", otlpDelta,
		fmt.Sprintf(point, oddTime(0), 1, -1<<30-5), fmt.Sprintf(point, oddTime(1), 0, 1<<31-5))
}

// exposedHistograms has the histograms that were both scraped and pushed, by metric.
var exposedHistograms = map[string]histogram.Histogram{
	"exposed_wide":               filled(histogram.Histogram{Schema: 8, PositiveSpans: []histogram.Span{{Length: exposedBuckets}}}, 1),
	"exposed_nan_threshold":      withThreshold(math.NaN())[0],
	"exposed_negative_threshold": withThreshold(-1)[0],
}

var protobufFormat = expfmt.NewFormat(expfmt.TypeProtoDelim)

// oddExposition returns exposedHistograms and an ordinary gauge in protobufFormat.
func oddExposition(t *testing.T) []byte {
	var body bytes.Buffer
	encoder := expfmt.NewEncoder(&body, protobufFormat)
	add := func(name string, kind dto.MetricType, m *dto.Metric) {
		require.NoError(t, encoder.Encode(&dto.MetricFamily{Name: &name, Type: &kind, Metric: []*dto.Metric{m}}))
	}

	add("batch_rows", dto.MetricType_GAUGE, &dto.Metric{Gauge: &dto.Gauge{Value: new(7.0)}})
	for name, h := range exposedHistograms {
		add(name, dto.MetricType_HISTOGRAM, &dto.Metric{Histogram: &dto.Histogram{
			SampleCount: &h.Count, SampleSum: &h.Sum, Schema: &h.Schema, ZeroThreshold: &h.ZeroThreshold,
			PositiveSpan:  []*dto.BucketSpan{{Offset: &h.PositiveSpans[0].Offset, Length: &h.PositiveSpans[0].Length}},
			PositiveDelta: h.PositiveBuckets,
		}})
	}
	return body.Bytes()
}

// planOddNode returns a standalone node that has not been started, and the place of the fixture's backup.
func planOddNode(t *testing.T, retention string) (*region, bucket.Config) {
	r := fixtureSource{standalone: true}.plan(t, retention)
	return r, bucket.Config{URL: "file://" + filepath.Join(r.dir, "backup")}
}

// admin sends a request to the admin API of the first node, which must succeed.
func (r *region) admin(path string) {
	r.t.Helper()
	status, text := r.send(r.nodes[0], http.MethodPost, "/api/v1/admin/"+path, "", "")
	require.Equal(r.t, http.StatusNoContent, status, "%s: %s", path, text)
}

// write runs release 0.8.0, and stores what it leaves behind.
func (f oddFixture) write(t *testing.T) {
	r, backup := planOddNode(t, oddRetention)
	r.program = release08.build(t)
	n := r.nodes[0]

	config := "barograph:\n"
	if f.hasBackup() {
		require.NoError(t, os.Mkdir(filepath.Join(r.dir, "backup"), 0o700))
		config = release08.backupSettings(backup, "1h", fixtureKeep)
	}
	config += "  self_scrape: {enabled: false}\n"
	exposition := oddExposition(t)
	if !f.wide {
		target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", string(protobufFormat))
			_, _ = w.Write(exposition)
		}))
		defer target.Close()
		config += fmt.Sprintf("scrape_configs: [{job_name: scraped, scrape_interval: 5s, scrape_native_histograms: true, static_configs: [{targets: [%q]}]}]\n",
			target.Listener.Addr())
	}
	r.configure(config)
	r.start()

	// A node whose flushes fail still writes a checkpoint when its WAL has grown by 64 MiB. Cleaning up after a deletion makes it write
	// the same at once. The deletion itself needs a flush, so it comes first.
	needsCheckpoint := f.location == inOpenChunk || f.location == inClosedChunk
	if needsCheckpoint {
		r.importText(n, "mistake 1\n")
		r.admin("tsdb/delete_series?match[]=mistake")
	}

	shift := int64(0)
	if f.location == inBackup {
		shift = time.Now().UnixMilli() - oddTime(wideHistograms)
	}
	for _, series := range [][]prompb.TimeSeries{ordinary(0, ordinarySeries/2), f.histograms(), ordinary(ordinarySeries/2, ordinarySeries)} {
		taken, _ := remoteWriteWithin(client.Timeout, n.web, encodeWrite(&prompb.WriteRequest{Timeseries: shifted(series, shift)}))
		require.True(t, taken)
	}
	if !f.wide {
		r.writeDistantDeltas()
		status, text := r.send(n, http.MethodPut, "/metrics/job/pushed", string(protobufFormat), string(exposition))
		require.Equal(t, http.StatusOK, status, text)
		r.allReturn(map[string]int{"count(batch_rows)": 2})
	}

	switch {
	case needsCheckpoint:
		r.admin("tsdb/clean_tombstones")
	case f.location == inParts:
		r.admin("storage/flush")
	}
	if f.wide {
		status, text := r.send(n, http.MethodPost, "/api/v1/admin/storage/flush", "", "")
		require.Equal(t, http.StatusInternalServerError, status, text)
		require.Contains(t, text, "more than 65536 buckets")
	}

	var entries []string
	if f.hasBackup() {
		// The first command may only wait for the round that the node has begun at its start.
		for range 2 {
			mustRun(t, backup, "backup", "now", "--url=http://"+n.web)
		}
		entries = append(entries, "backup")
	}
	r.killAll()
	if f.hasDirectory() {
		f.requireLocation(t, filepath.Join(r.dir, n.name))
		entries = append(entries, n.name)
	}
	f.name().pack(t, r.dir, entries...)
}

// requireLocation requires that a data directory has the histograms where the fixture is meant to have them, and nowhere else.
func (f oddFixture) requireLocation(t *testing.T, dir string) {
	find := func(pattern string) []string {
		paths, err := filepath.Glob(filepath.Join(dir, "wal", pattern))
		require.NoError(t, err)
		return paths
	}

	logged := loggedHistograms(t, find("*.wal"))
	checkpoints := find("*.checkpoint")
	if f.location == inWAL {
		require.Empty(t, checkpoints, "nothing has been flushed")
		require.GreaterOrEqual(t, logged, wideHistograms)
		return
	}
	require.Zero(t, logged)
	require.Len(t, checkpoints, 1)

	found := 0
	for _, record := range checkpointRecords(t, checkpoints[0]) {
		for i, s := range record.Series {
			if !strings.Contains(s.Labels.String(), "odd_") {
				continue
			}
			found++

			switch f.location {
			case inOpenChunk:
				require.Empty(t, s.Closed)
				require.Equal(t, wideHistograms, s.Open.Samples)
			case inClosedChunk:
				require.Len(t, s.Closed, 1)
				require.Equal(t, wideHistograms, s.Closed[0].Samples)
			default:
				require.Zero(t, len(s.Closed)+s.Open.Samples, "%s has been flushed", s.Labels)
				continue
			}

			// Whatever skips the rest of the record, or all of it, loses ordinary series.
			require.GreaterOrEqual(t, i, ordinarySeries/2)
			require.GreaterOrEqual(t, len(record.Series)-1-i, ordinarySeries/2)
		}
	}
	require.NotZero(t, found)
}

// loggedHistograms returns how many histograms of oddDay some segments of a WAL have.
func loggedHistograms(t *testing.T, segments []string) (count int) {
	decoder := frame.NewDecoder()
	for _, segment := range segments {
		_, err := wal.DumpSegment(vfs.Default, segment, func(e wal.Entry) error {
			if e.Kind == storage.KindChange {
				payload, err := changes.CutEntry(e.Payload, new(changes.Entry))
				require.NoError(t, err)
				e.Payload = payload
			} else if e.Kind != storage.KindFrame {
				return nil
			}

			var f frame.Frame
			require.NoError(t, decoder.Decode(&f, e.Payload))
			for _, h := range f.Histograms {
				if h.T < oddDay.Add(day).UnixMilli() {
					count++
				}
			}
			return nil
		})
		require.NoError(t, err)
	}
	return count
}

// checkpointRecords returns the records of the head in a checkpoint.
func checkpointRecords(t *testing.T, path string) (records []head.Record) {
	_, err := wal.DumpSegment(vfs.Default, path, func(e wal.Entry) error {
		if e.Kind != wal.KindCheckpoint || changes.IsSnapshot(e.Payload) {
			return nil
		}
		unpacked, err := storage.UnpackCheckpoint(nil, e.Payload)
		if err != nil {
			return err
		}
		record, err := head.DumpRecord(unpacked)
		records = append(records, record)
		return err
	})
	require.NoError(t, err)
	return records
}

// The fixtures have their histograms where their names say, so that they test what they are meant to.
func TestOddFixturesOfRelease080(t *testing.T) {
	testenv.Long(t)
	for _, f := range oddFixtures {
		t.Run(f.String(), func(t *testing.T) {
			if f.name().needsWriting() {
				f.write(t)
			}
			dir := t.TempDir()
			f.name().unpack(t, dir)
			if f.hasDirectory() {
				f.requireLocation(t, filepath.Join(dir, "n1"))
			}
			if f.hasBackup() {
				require.DirExists(t, filepath.Join(dir, "backup"))
			}
		})
	}
}
