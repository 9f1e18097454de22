package retention

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// machine is a disk of 100 GiB, and a Store on it whose oldest sample is 90 days old.
type machine struct {
	vfs.FS
	t        *testing.T
	full     atomic.Bool
	restored time.Time
	applied  storage.Retention
	// idle is the age of the newest sample, and limitReached is that of its Extent.
	idle         time.Duration
	limitReached int64
}

func newMachine(t *testing.T) *machine {
	m := &machine{FS: vfs.NewMem(), t: t}
	require.NoError(t, m.MkdirAll("data/build", 0o700))
	return m
}

func (m *machine) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if m.full.Load() {
		return nil, syscall.ENOSPC
	}
	return m.FS.Create(name, category)
}

func (*machine) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 100 * gib}, nil
}

func (m *machine) Extent() storage.Extent {
	return storage.Extent{
		Oldest: oldest{0: time.Now().Add(-90 * day).UnixMilli()}, Newest: time.Now().Add(-m.idle).UnixMilli(), LimitReached: m.limitReached,
	}
}

func (m *machine) Restored() (time.Time, error) { return m.restored, nil }

func (m *machine) SetRetention(r storage.Retention) error {
	m.applied = r
	return nil
}

// run runs a node for a time, and returns the summary of its last status.
func (m *machine) run(d time.Duration, args, file string) string {
	k := New(Options{FS: m, Dir: "data", Logger: slog.New(slog.DiscardHandler)})
	k.Configure(settingsOf(m.t, args, file))
	k.Open(m)
	ctx, cancel := context.WithTimeout(m.t.Context(), d+time.Millisecond)
	defer cancel()
	require.NoError(m.t, k.Run(ctx))
	return summary(k.Status())
}

func TestWaitSurvivesRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.run(0, timeFlag+"1y", "")
		require.Equal(t, "1y; 10d in 14h", m.run(10*time.Hour, timeFlag+"10d", ""))
		time.Sleep(7 * day) // Nobody sees the problem of a node that is down.
		require.Equal(t, "1y; 10d in 1h", m.run(13*time.Hour, timeFlag+"10d", ""))
		require.Equal(t, 365*day, m.applied.Raw)
		require.Equal(t, "10d", m.run(time.Hour, timeFlag+"10d", ""))
		require.Equal(t, 10*day, m.applied.Raw)
	})
}

func TestFullDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.run(0, timeFlag+"1y", "")
		m.full.Store(true)
		require.Equal(t, "1y; recorded", m.run(0, "", ""), "a start without a change writes nothing")
		require.Equal(t, "1y or 80%; unsaved", m.run(0, "", tsdb("time: 1y, percentage: 80")))
		require.EqualValues(t, 80*gib, m.applied.Bytes)

		time.AfterFunc(time.Minute, func() { m.full.Store(false) })
		require.Equal(t, "2y", m.run(time.Hour, timeFlag+"2y", ""))
		require.Equal(t, "2y; recorded", m.run(0, "", ""))
	})
}

func TestRecordThatIsNotTrusted(t *testing.T) {
	for name, happen := range map[string]func(*machine){
		"0.4.0 has run": func(m *machine) { require.NoError(t, m.Remove("data/"+currentFile)) },
		"snapshot":      func(m *machine) { m.restored = today },
		"cut off":       func(m *machine) { require.NoError(t, durable.Replace(m, "data/"+recordFile, nil)) },
		"wrong digit": func(m *machine) {
			text, err := durable.Read(m, "data/"+recordFile, maxRecordBytes)
			require.NoError(t, err)
			require.NoError(t, durable.Replace(m, "data/"+recordFile, bytes.Replace(text, []byte("50d"), []byte("10d"), 1)))
		},
	} {
		m := newMachine(t)
		m.run(0, timeFlag+"50d", "")
		require.Equal(t, "50d; recorded", m.run(0, "", ""), name)
		happen(m)
		require.Equal(t, "100y; recorded", m.run(0, "", ""), name)
	}
}

// The age of the data does not show the retention of a node that is younger than it.
func TestLostRecordIsNoUpgrade(t *testing.T) {
	m := newMachine(t)
	m.run(0, timeFlag+"1y", "")
	require.NoError(t, m.Remove("data/"+recordFile))
	_, trust, err := directory{m, "data"}.load()
	require.ErrorIs(t, err, os.ErrNotExist)
	require.Equal(t, damaged, trust)

	require.NoError(t, m.Remove("data/"+currentFile))
	_, trust, err = directory{m, "data"}.load()
	require.NoError(t, err)
	require.Equal(t, missing, trust)
}

func TestRecordOfVersion1(t *testing.T) {
	want := recordOf(t, "90d,5m:1y,500GB")
	want.Cluster, want.Pending = "main", wait{Times: recordOf(t, "30d,5m:1y").Times, Waited: time.Hour}
	want.Overridden = overridden{"time storage.tsdb.retention": "10d"}
	got, _, err := directory{vfs.Default, "testdata/v1"}.load()
	require.NoError(t, err)
	require.Equal(t, want, got)

	text, err := os.ReadFile("testdata/v1/" + recordFile)
	require.NoError(t, err)
	require.Equal(t, string(text), string(durable.EncodeChecked(recordVersion, want)))
	require.ErrorContains(t, durable.DecodeChecked(text, recordVersion+1, &got), "has version 1")
}

func TestEachSizeLimitIsReportedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMachine(t)
		reports := func(size string) bool {
			k := New(Options{FS: m, Dir: "data", Logger: slog.New(slog.DiscardHandler)})
			k.Configure(settingsOf(t, "--storage.retention-size="+size, ""))
			k.Open(m)
			return k.Status().SizeReached
		}
		require.False(t, reports("2GiB"))

		m.limitReached = 2 * gib
		require.True(t, reports("2GiB"))
		time.Sleep(23 * time.Hour)
		require.True(t, reports("2GiB"))
		time.Sleep(time.Hour)
		require.False(t, reports("2GiB"), "the limit goes on deleting")
		require.False(t, reports("3GiB"))

		m.limitReached = 3 * gib
		require.True(t, reports("3GiB"))
	})
}
