package exposition

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

const openMetricsType = "application/openmetrics-text"

// longValue has a length that takes two bytes.
var longValue = strings.Repeat("x", 200)

// podText returns a text with a series for each pod from first on, and the labels of these series.
func podText(first, pods int) (body []byte, sets []series.Labels) {
	for i := first; i < first+pods; i++ {
		pod := fmt.Sprintf("pod-%06d", i)
		body = fmt.Appendf(body, "m{image=%q,pod=%q} 1\n", longValue, pod)
		sets = append(sets, series.FromStrings("__name__", "m", "image", longValue, "pod", pod))
	}
	return append(body, "# EOF\n"...), sets
}

func newSharingReader() *Reader { return NewReader(ingest.NewHasher(), &Rules{ShareLabels: true}) }

// A batch has the labels of its samples and stale markers, however often the Reader has replaced its table since then. It may
// read them while the Reader does so.
func TestBatchesKeepSharedLabels(t *testing.T) {
	const pods, replaced, reads = 200, 70, 60
	type buffered struct {
		batch *Batch
		want  []series.Labels
	}
	check := func(b buffered) {
		for run, want := range b.want {
			plain, ok := b.batch.AppendPlain(make([]byte, 0, len(want)), run)
			assert.True(t, ok)
			assert.Equal(t, want, series.Labels(plain))
			_, ok = b.batch.AppendPlain(make([]byte, 0, len(want)-1), run)
			assert.False(t, ok)

			pairs, err := b.batch.AppendPairs(nil, run)
			assert.NoError(t, err)
			assert.Equal(t, appendPairs(nil, want), pairs)
		}
	}

	r := newSharingReader()
	var backlog []buffered
	var previous []series.Labels
	var writers sync.WaitGroup
	tables := map[*labelTable]bool{}
	for i := range reads {
		body, sets := podText(i*replaced, pods)
		samples, err := r.Read(body, openMetricsType)
		require.NoError(t, err)

		b := buffered{batch: &Batch{}, want: sets}
		b.batch.AddAll(samples, 1000)
		for _, gone := range samples.Gone {
			b.batch.AddEnd(gone, 1000)
		}
		if previous != nil {
			b.want = slices.Concat(sets, previous[:replaced])
		}
		require.Len(t, b.want, b.batch.Len())

		writers.Go(func() { check(b) })
		backlog, previous = append(backlog, b), sets
		tables[r.dictionary.table] = true
	}
	writers.Wait()

	require.Greater(t, len(tables), 5)
	for _, b := range backlog {
		check(b)
	}
}

// A Reader keeps neither the text of its series nor a copy of their common labels.
func TestSteadyReaderIsSmallerThanItsText(t *testing.T) {
	const pods = 10_000
	body, _ := podText(0, pods)
	liveHeap := func() int {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}

	before := liveHeap()
	r := newSharingReader()
	for range 2 {
		_, err := r.Read(body, openMetricsType)
		require.NoError(t, err)
	}
	used := liveHeap() - before
	runtime.KeepAlive(body)

	require.Less(t, used, len(body))
	require.InEpsilon(t, used, r.Bytes(), 0.2)
}

// Neither the series that stay nor the exemplars of those that have ended keep an old table in memory.
func TestOldTablesAreFreed(t *testing.T) {
	const pods, replaced, reads = 500, 200, 100
	r := newSharingReader()
	tables := map[weak.Pointer[labelTable]]bool{}
	for i := range reads {
		churning, _ := podText(i*replaced, pods)
		body := fmt.Appendf(nil, "stays 1\ntraced{read=\"%d\"} 1 # {id=\"1\"} 1\n%s", i, churning)
		_, err := r.Read(body, openMetricsType)
		require.NoError(t, err)
		tables[weak.Make(r.dictionary.table)] = true
	}

	runtime.GC()
	alive := 0
	for table := range tables {
		if table.Value() != nil {
			alive++
		}
	}
	require.Greater(t, len(tables), 10)
	require.LessOrEqual(t, alive, 2, "the current table, and that of the series that have just ended")
	require.Less(t, r.dictionary.table.bytes(), replaced*reads*len("pod-000000"), "the labels of ended series are gone")
}

// The labels of a large text with an error are freed, and the previous series still have theirs.
func TestRejectedTextLeavesNoLabels(t *testing.T) {
	r := newSharingReader()
	body, want := podText(0, 1)
	_, err := r.Read(body, openMetricsType)
	require.NoError(t, err)

	body, _ = podText(1, 10_000)
	_, err = r.Read(append(body, "garbage"...), openMetricsType)
	require.Error(t, err)
	require.Less(t, r.dictionary.table.bytes(), 1000)

	samples, err := r.Read(nil, "")
	require.NoError(t, err)
	require.Len(t, samples.Gone, 1)
	require.Equal(t, want[0], samples.Gone[0].Labels())
}
