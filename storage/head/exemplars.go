package head

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// ExemplarSeries is a series with its exemplars by time.
type ExemplarSeries = frame.ExemplarSeries

// maxExemplarRunes limits the total length of an exemplar's label names and values, as in OpenMetrics.
const maxExemplarRunes = 128

// exemplarBytes is the memory of an exemplar without its labels: its place in the ring, and at most one entry in the map.
const exemplarBytes = 80

// exemplars keeps the newest exemplars of all series in a ring buffer, dropping the oldest by arrival. The exemplars of a
// series are kept only in order of (time, value, labels), so that comparing with the last one finds duplicates. An older one is counted
// and dropped without an error, as in Prometheus: a sender that retries a request can't avoid it.
type exemplars struct {
	room  int
	bytes atomic.Int64 // memory of those in the ring
	mu    struct {
		sync.Mutex
		ring []frame.Exemplar
		next int                // index of the oldest once the ring is full
		last map[series.Ref]int // index of each series' newest exemplar
	}
}

func (e *exemplars) init(room int) {
	e.room = room
	e.mu.last = map[series.Ref]int{}
}

// exemplars appends the frame's exemplars of known series.
func (b *batch) exemplars(known func(series.Ref) bool) {
	f := b.frame
	for i, x := range f.Exemplars {
		if !known(x.Ref) {
			b.reject(f.Samples()+i, frame.UnknownRef)
			continue
		}
		if reason := b.head.exemplars.add(b.head.metrics, &b.tally, x); reason != 0 {
			b.reject(f.Samples()+i, reason)
		}
	}
}

func (h *Head) alive(ref series.Ref) bool {
	return ref.Generation() != 0 && h.generationAt(ref.Index()) == ref.Generation()
}

func (e *exemplars) add(m *metrics, t *tally, x frame.Exemplar) frame.Reason {
	runes := 0
	for name, value := range x.Labels.All() {
		runes += utf8.RuneCount(name) + utf8.RuneCount(value)
	}
	if runes > maxExemplarRunes {
		return frame.BadSample
	}
	if e.room < 0 { // None are kept, which is no fault of their sender.
		return 0
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if at, ok := e.mu.last[x.Ref]; ok {
		switch c := compareExemplars(x, e.mu.ring[at]); {
		case c == 0:
			t.exemplarDuplicates++
			return 0
		case c < 0:
			t.exemplarsOutOfOrder++
			return 0
		}
	}
	x.Labels = slices.Clone(x.Labels)
	t.exemplars++
	if len(e.mu.ring) < e.room {
		e.mu.last[x.Ref] = len(e.mu.ring)
		e.mu.ring = append(e.mu.ring, x)
		e.grow(t, exemplarBytes+cap(x.Labels))
		return 0
	}
	at := e.mu.next
	if old := e.mu.ring[at].Ref; e.mu.last[old] == at {
		delete(e.mu.last, old)
	}
	m.exemplarsEvicted.Inc()
	e.grow(t, cap(x.Labels)-cap(e.mu.ring[at].Labels))
	e.mu.ring[at], e.mu.last[x.Ref] = x, at
	e.mu.next = (at + 1) % e.room
	return 0
}

func (e *exemplars) grow(t *tally, bytes int) {
	if bytes != 0 {
		e.bytes.Add(int64(bytes))
		t.exemplarBytes += int64(bytes)
	}
}

func compareExemplars(a, b frame.Exemplar) int {
	return cmp.Or(cmp.Compare(a.T, b.T),
		cmp.Compare(math.Float64bits(a.V), math.Float64bits(b.V)),
		series.CompareBytes(a.Labels, b.Labels))
}

// all returns the exemplars in order of arrival.
func (e *exemplars) all() []frame.Exemplar {
	e.mu.Lock()
	defer e.mu.Unlock()
	return append(slices.Clone(e.mu.ring[e.mu.next:]), e.mu.ring[:e.mu.next]...)
}

// Exemplars returns the exemplars in [mint, maxt] of series that match all matchers of any of the sets, sorted by
// series.Compare and time. Exemplars of series that were removed from the head are not found.
func (h *Head) Exemplars(mint, maxt int64, ms ...[]*labels.Matcher) ([]ExemplarSeries, error) {
	ids := roaring.New()
	for _, set := range ms {
		found, err := index.Select(h.index, set)
		if err != nil {
			return nil, err
		}
		ids.Or(found)
	}
	bySeries := map[series.Ref][]frame.Exemplar{}
	for _, x := range h.exemplars.all() {
		if x.T >= mint && x.T <= maxt && ids.Contains(x.Ref.Index()) && h.alive(x.Ref) {
			bySeries[x.Ref] = append(bySeries[x.Ref], x)
		}
	}
	out := make([]ExemplarSeries, 0, len(bySeries))
	names := h.index.Read()
	for ref, xs := range bySeries {
		ls := names.AppendLabels(nil, ref.Index())
		if len(ls) > 0 {
			out = append(out, ExemplarSeries{Labels: ls, Exemplars: xs})
		}
	}
	names.Close()
	slices.SortFunc(out, func(a, b ExemplarSeries) int {
		return series.Compare(a.Labels.Fingerprint(), a.Labels, b.Labels.Fingerprint(), b.Labels)
	})
	return out, nil
}
