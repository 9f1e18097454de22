package dirimport

import (
	"context"
	"iter"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// seamReach is how far from the imported time range a stored sample counts as adjacent.
	seamReach = int64(time.Hour / time.Millisecond)
	// metricsPerRequest is the number of metric names in one selector.
	metricsPerRequest = 500
)

// seam undoes VictoriaMetrics' rounding where imported samples meet those that the server already has. Without that, an idle
// counter would fall in its last digits there, which PromQL takes for a reset.
//
// For each time range, it reads the server's samples of the imported metrics in the order of the import, and joins the two.
// Ranges come newest first, so an exact value is handed on to the earlier ones for as long as the counter was idle.
type seam struct {
	im     *importer
	server *urlsource.Source
	// restored counts the samples that have been changed.
	restored int64
	// handedOn has the exact value of each series whose oldest sample so far has been restored.
	handedOn map[series.Fingerprint]float64
	// readAhead is set if the time after the next range may have other samples than those that this import has sent.
	readAhead bool
	failed    bool

	// These belong to the current range.
	span    series.Span
	metrics map[string]bool
	stored  *cursor
	started bool

	// These are reused between series.
	imported, own []series.Sample
}

// begin starts a time range. The caller must call end after it.
func (s *seam) begin(ctx context.Context, span series.Span) (end func()) {
	read := series.Span{Mint: span.Mint - seamReach, Maxt: span.Maxt}
	if s.readAhead {
		read.Maxt += seamReach
	}

	// The run begins when its first series is pulled, by which time all metrics are known.
	next, stop := iter.Pull2(func(yield func(chunk.Series, error) bool) {
		unchanged := func(ls labels.Labels) (labels.Labels, error) { return ls, nil }
		s.im.readServer(ctx, s.server.Only(s.selectors()...), read, unchanged)(yield)
	})
	s.span, s.metrics, s.stored, s.started = span, map[string]bool{}, &cursor{next: next}, false
	return func() {
		stop()
		s.readAhead = s.readAhead || !s.started
	}
}

// expect adds a metric to those of the current range.
func (s *seam) expect(metric string) {
	if !s.metrics[metric] {
		s.metrics[strings.Clone(metric)] = true
	}
}

// selectors returns selectors for the server's series that can be among the imported ones.
func (s *seam) selectors() (all [][]*labels.Matcher) {
	for names := range slices.Chunk(slices.Sorted(maps.Keys(s.metrics)), metricsPerRequest) {
		for i, name := range names {
			names[i] = regexp.QuoteMeta(name)
		}
		all = append(all, s.im.withAddedLabels(labels.MustNewMatcher(labels.MatchRegexp, model.MetricNameLabel, strings.Join(names, "|"))))
	}
	return all
}

// restore returns the chunks to send for a series. Series must come in the order of chunk.CompareSeries.
func (s *seam) restore(imported chunk.Series) (_ []chunk.Chunk, err error) {
	own := s.find(imported)
	exact, handedOn := s.handedOn[imported.Fingerprint]
	if len(own) == 0 && !handedOn {
		return imported.Chunks, nil
	}
	if s.own, err = appendFloats(s.own[:0], own); err != nil {
		return nil, err
	}
	if handedOn {
		s.own = append(s.own, series.Sample{T: math.MaxInt64, V: exact})
	}
	if s.imported, err = appendFloats(s.imported[:0], imported.Chunks); err != nil {
		return nil, err
	}

	oldest := slices.IndexFunc(s.imported, func(one series.Sample) bool { return !math.IsNaN(one.V) })
	if oldest < 0 {
		return imported.Chunks, nil
	}
	rounded := s.imported[oldest].V
	changed := restoreDigits(s.imported, s.own)

	delete(s.handedOn, imported.Fingerprint)
	if s.imported[oldest].V != rounded {
		s.handedOn[imported.Fingerprint] = s.imported[oldest].V
	}
	if changed == 0 {
		return imported.Chunks, nil
	}
	s.restored += changed
	return chunk.FromSamples(s.imported)
}

// find returns the chunks that the server has for a series. If they cannot be read, the import goes on without them.
func (s *seam) find(imported chunk.Series) []chunk.Chunk {
	for !s.failed && (!s.started || s.stored.ok && chunk.CompareSeries(s.stored.at, imported) < 0) {
		if !s.started {
			s.started, s.readAhead = true, false
		}
		if err := s.stored.advance(); err != nil {
			s.failed = true
			s.im.warn("cannot read the samples in Barograph, so values that VictoriaMetrics has rounded may look like counter resets beside them: %v", err)
		}
	}
	if s.failed || !s.stored.ok || chunk.CompareSeries(s.stored.at, imported) != 0 {
		return nil
	}

	chunks := s.stored.at.Chunks
	s.readAhead = s.readAhead || chunks[0].MinT <= s.span.Maxt
	return chunks
}

// appendFloats appends the float samples of some chunks in the order of time.
func appendFloats(dst []series.Sample, chunks []chunk.Chunk) ([]series.Sample, error) {
	it := chunk.NewIterator(chunks)
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		if kind == chunkenc.ValFloat {
			t, v := it.At()
			dst = append(dst, series.Sample{T: t, V: v})
		}
	}
	return dst, it.Err()
}

// restoreDigits gives each run of equal imported values the value of an adjacent stored sample, if it is a rounded form of that.
// A stored sample of the same time comes first, then a later one, then an earlier one. It returns the number of changed samples.
func restoreDigits(imported, stored []series.Sample) (changed int64) {
	stored = slices.DeleteFunc(stored, func(s series.Sample) bool { return math.IsNaN(s.V) })

	// Each step handles the imported samples after one stored sample, up to and including the time of the next.
	for i := 0; i <= len(stored) && len(imported) > 0; i++ {
		n := 0
		for n < len(imported) && (i == len(stored) || imported[n].T <= stored[i].T) {
			n++
		}
		between := imported[:n]
		imported = imported[n:]

		if i < len(stored) {
			run, differing := restoreRun(between, slices.Backward(between), stored[i].V)
			between, changed = between[:len(between)-run], changed+differing
		}
		if i > 0 {
			_, differing := restoreRun(between, slices.All(between), stored[i-1].V)
			changed += differing
		}
	}
	return changed
}

// restoreRun sets the first run of equal values, in the given order, to exact if it differs from that only by rounding. Stale
// markers do not end the run. It returns how many samples the run spans, and how many of them have changed.
func restoreRun(samples []series.Sample, order iter.Seq2[int, series.Sample], exact float64) (length int, changed int64) {
	rounded := math.NaN()
	for i, s := range order {
		if math.IsNaN(rounded) && isRounded(s.V, exact) {
			rounded = s.V
		}
		if s.V != rounded && !math.IsNaN(s.V) {
			break
		}
		length++
		if s.V == rounded && rounded != exact {
			samples[i].V = exact
			changed++
		}
	}
	return length, changed
}

// isRounded reports whether VictoriaMetrics may return v for a sample with the exact value. Of a value that is not an integer,
// it keeps at least 12 decimal digits, or 15 of a value above a million.
func isRounded(v, exact float64) bool {
	const maxExactInteger = 1 << 53
	magnitude := math.Abs(exact)
	if v == exact || math.IsInf(exact, 0) {
		return v == exact
	}
	if exact == math.Trunc(exact) && magnitude <= maxExactInteger {
		// An integer that is stored beside fractions is scaled by a power of ten, which can change its last bit.
		return v == math.Nextafter(exact, v)
	}

	tolerance := 2e-12
	if magnitude > 1e6 {
		tolerance = 1e-14
	}
	return math.Abs(v-exact) <= tolerance*magnitude
}
