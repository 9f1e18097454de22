package changes

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// exampleRecords returns a snapshot with a change of each cause, and the first entry of the next life.
func exampleRecords() (snapshot, entry []byte) {
	j := NewJournal(true)
	j.salt, j.mu.lives[0].id = 16, 5
	for cause := range causes {
		at := int64(cause) * day
		e := &Entry{Cause: cause, Spans: []series.Span{{Mint: at, Maxt: at}}}
		j.Begin(e)
		j.End(e, e.Spans)
	}
	e := &Entry{Cause: Written, Spans: []series.Span{{Mint: -1000, Maxt: -1}, {Mint: 5000, Maxt: 5999}}, count: 5, life: 7}
	return j.Snapshot(), AppendEntry([]byte("frame"), e)
}

func TestRecordsOfVersion1(t *testing.T) {
	snapshot, err := os.ReadFile("testdata/v1/snapshot")
	require.NoError(t, err)
	entry, err := os.ReadFile("testdata/v1/entry")
	require.NoError(t, err)
	gotSnapshot, gotEntry := exampleRecords()
	require.Equal(t, snapshot, gotSnapshot)
	require.Equal(t, entry, gotEntry)

	var r Recovery
	for n := range snapshot {
		require.Error(t, r.Snapshot(snapshot[:n]))
		require.Nil(t, r.Finish())
	}
	require.NoError(t, r.Snapshot(snapshot))
	frame, err := r.Entry(entry)
	require.NoError(t, err)
	require.Equal(t, "frame", string(frame))
	require.Equal(t, History{
		Now:       Stamp{Life: 7 ^ 16, Count: 5},
		Added:     []series.Span{{Mint: -resolution, Maxt: resolution - 1}, series.Aligned(day, resolution)},
		Copied:    []series.Span{series.Aligned(2*day, resolution)},
		Rewritten: []series.Span{series.Aligned(3*day, resolution)},
	}, r.Finish().History(Origin()))
}

func TestStampsCoverOnlySyncedEntries(t *testing.T) {
	j := NewJournal(true)
	onDisk := j.Snapshot()
	j.Persist()
	write(j, 0)
	stamp, _ := j.Writes(Origin())

	var r Recovery
	require.NoError(t, r.Snapshot(onDisk))
	j = r.Finish()
	write(j, 5000)
	_, written := j.Writes(stamp)
	require.Equal(t, []series.Span{{Mint: 5000, Maxt: 5999}}, written)
}

func FuzzRecovery(f *testing.F) {
	snapshot, entry := exampleRecords()
	f.Add(snapshot, entry)
	f.Fuzz(func(t *testing.T, snapshot, entry []byte) {
		var r Recovery
		badSnapshot := r.Snapshot(snapshot)
		_, badEntry := r.Entry(entry)
		j := r.Finish()
		require.Equal(t, badSnapshot == nil && badEntry == nil, j != nil)
		if j != nil {
			require.LessOrEqual(t, len(j.History(Origin()).Added), MaxSpans)
		}
	})
}
