package backup

import (
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

// laggingFS can read a new file at once, but lists it only later.
type laggingFS struct {
	vfs.FS
	lag *atomic.Int64 // a time.Duration
}

func (fs laggingFS) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	lag := time.Duration(fs.lag.Load())
	if lag == 0 {
		return names, err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := fs.Stat(fs.PathJoin(dir, name))
		return err == nil && !info.IsDir() && time.Since(info.ModTime()) < lag
	}), err
}

// lagListings delays the listings of the nodes and of restores.
func (w *world) lagListings(lag time.Duration) {
	w.faults.lag.Store(int64(lag))
	var err error
	w.bucket, err = bucket.Open(bucket.Config{URL: "/backup", FS: laggingFS{w.fs, &w.faults.lag}})
	require.NoError(w.t, err)
}

func TestRequestedBackupIsListed(t *testing.T) {
	for name, nodes := range map[string]int{"standalone": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, nodes, func(w *world) {
				w.lagListings(10 * time.Second)
				w.history(time.Hour, 10*time.Minute)
				w.startAll()

				// The first backup, and others that follow within the lag.
				for range 3 {
					w.write(time.Now())
					summary := w.now(nodes - 1)
					require.Equal(t, summary.Time.UnixMilli(), w.newest().Time)
					w.requireCurrent()
				}
				require.Empty(t, w.damage())
			})
		})
	}
}

func TestUnlistedObjectsAreNotMissing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.history(time.Hour, 10*time.Minute)
		w.startAll()
		w.now(0)
		time.Sleep(time.Minute)

		// A scheduled round does not wait for its listing, so the next round meets its objects before they are listed.
		w.lagListings(10 * time.Second)
		w.write(time.Now())
		time.Sleep(w.settings.Interval - time.Minute + 2*time.Second)
		require.NotEqual(t, w.status().CompleteAt, w.newest().CompleteAt, "no unlisted backup has been written")
		w.now(0)
		require.Zero(t, testutil.ToFloat64(w.nodes[0].backup.metrics.missing))
		w.requireCurrent()
	})
}

func TestNewWriterWaitsForTheListing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.history(time.Hour, 10*time.Minute)
		w.startAll()
		w.now(0)

		w.lagListings(10 * time.Second)
		w.peers.SetLeader(1)
		w.write(time.Now())
		w.now(1)
		w.requireCurrent()
		require.Len(t, w.open(math.MaxInt64).Cluster.Branches, 1)
	})
}

func TestBackupThatIsNeverListed(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.startAll()
		w.now(0)
		time.Sleep(2 * listingTimeout)

		w.lagListings(2 * listingTimeout)
		w.write(time.Now())
		_, err := w.request(Request{})
		require.ErrorIs(t, err, bucket.ErrBucketInEndpoint)
		require.ErrorContains(t, err, "either its listings lag")

		w.lagListings(0)
		w.now(0)
		w.requireCurrent()
	})
}
