package storage

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
)

// manifestOf returns a manifest with records of these sizes, as Pebble writes it, and the position where each ends.
func manifestOf(t *testing.T, sizes []int) (b []byte, ends []int) {
	t.Helper()
	var buf bytes.Buffer
	w := record.NewWriter(&buf)
	r := rand.New(rand.NewPCG(1, 1))
	for _, size := range sizes {
		data := make([]byte, size)
		for i := range data {
			data[i] = byte(r.Uint32())
		}
		_, err := w.WriteRecord(data)
		require.NoError(t, err)
		require.NoError(t, w.Flush())
		ends = append(ends, buf.Len())
	}
	require.NoError(t, w.Close())
	return buf.Bytes(), ends
}

func TestManifestRecords(t *testing.T) {
	b, ends := manifestOf(t, []int{100, 3, 200, 32 << 10, 7, 32738, 1, 70_000, 50})
	whole, bad := wholeRecords(b)
	require.Equal(t, [2]int{len(b), len(b)}, [2]int{whole, bad})
	for i, end := range ends {
		whole, _ = wholeRecords(b[:end])
		require.Equal(t, end, whole)
		begin := 0
		if i > 0 {
			begin = ends[i-1]
		}
		for cut := begin + 1; cut < end; cut += 1 + (end-begin)/50 {
			whole, bad = wholeRecords(b[:cut])
			require.LessOrEqual(t, whole, begin)
			require.Negative(t, nextRecord(b[:cut], bad+1), "torn at %d", cut)
			damaged := bytes.Clone(b)
			damaged[cut] ^= 1
			whole, bad = wholeRecords(damaged)
			require.LessOrEqual(t, whole, begin)
			require.True(t, nextRecord(damaged, bad+1) >= 0 || flippedBit(damaged, bad), "flipped at %d", cut)
		}
	}
}

// A store with a corrupt manifest refuses to open, and nothing is removed; a torn record at its end is reported.
func TestDamagedManifest(t *testing.T) {
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	fill(t, db.DB, 3)
	want := readAll(t, db.DB)
	db.stop()
	files := filesOf(t, mem, "data")
	const path = "data/store/MANIFEST-000001"
	whole := files[path]

	files[path] = flipped(whole)
	disk := diskOf(t, files)
	_, err := Open("data", Options{FS: disk})
	require.ErrorIs(t, err, errManifest)
	require.ErrorContains(t, err, path)
	require.Equal(t, files, filesOf(t, disk, "data"))

	files[path] = append(bytes.Clone(whole), 1, 2, 3, 4, 100, 0, 1, 7, 7)
	var told []string
	again := run(t, diskOf(t, files), Options{Retention: century, Events: Events{
		Background: func(what string, err error) { told = append(told, what+": "+err.Error()) },
	}})
	require.Equal(t, []string{"open store: the manifest ends with an incomplete record of 9 bytes"}, told)
	require.Equal(t, want, readAll(t, again.DB))
}

func TestTruncatedManifest(t *testing.T) {
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	fill(t, db.DB, 3)
	snapshot, err := db.Snapshot(t.Context(), false, nil)
	require.NoError(t, err)
	crashed := filesOf(t, mem, "data")
	db.stop()

	snapshotDir := "data/snapshots/" + snapshot
	oldSnapshot := filesOf(t, mem, "data")
	require.Contains(t, oldSnapshot, snapshotDir+"/store/"+sizeFile)
	delete(oldSnapshot, snapshotDir+"/store/"+sizeFile)

	for name, c := range map[string]struct {
		files map[string][]byte
		dir   string
		// hasNoSize is set if a cut between two records cannot be noticed.
		hasNoSize bool
	}{
		"closed store":      {files: filesOf(t, mem, "data"), dir: "data"},
		"crashed store":     {files: crashed, dir: "data"},
		"snapshot":          {files: filesOf(t, mem, "data"), dir: snapshotDir},
		"snapshot of 0.7.0": {files: oldSnapshot, dir: snapshotDir, hasNoSize: true},
	} {
		t.Run(name, func(t *testing.T) {
			path := c.dir + "/store/MANIFEST-000001"
			whole := c.files[path]
			endOfARecord, _ := wholeRecords(whole[:len(whole)/2])
			sizes := []int{0, 1, endOfARecord + 1}
			if !c.hasNoSize {
				sizes = append(sizes, endOfARecord)
			}
			if name != "crashed store" { // Its last records may have come after the last flush.
				sizes = append(sizes, len(whole)-1)
			}

			for _, size := range sizes {
				c.files[path] = whole[:size]
				disk := diskOf(t, c.files)
				_, err := Open(c.dir, Options{FS: disk})
				require.ErrorIs(t, err, errManifest, "with %d of %d bytes", size, len(whole))
				require.Equal(t, filesOf(t, diskOf(t, c.files), c.dir+"/store"), filesOf(t, disk, c.dir+"/store"))
			}
		})
	}
}

// Wherever the manifest of a crashed store ends, the store either has all samples, or refuses to open.
func TestTruncatedManifestLosesNothingSilently(t *testing.T) {
	disk := crashfs.New()
	db := run(t, disk, Options{Retention: century})
	for minute := range int64(3) {
		writeMinute(t, db, minute)
		require.NoError(t, db.Flush(t.Context()))
	}
	_, err := db.Backfill(t.Context(), sampleOfMinute(4), nil)
	require.NoError(t, err)
	want := readAll(t, db.DB)
	files := filesOf(t, afterPowerLoss(disk), "data")

	const path = "data/store/MANIFEST-000001"
	whole := files[path]
	for size := range len(whole) + 1 {
		end, _ := wholeRecords(whole[:size])
		if size > end+1 { // All cuts within one record are alike.
			continue
		}
		files[path] = whole[:size]
		opts := Options{Retention: century}
		opts.FS = diskOf(t, files)
		reopened, err := Open("data", opts)
		if size < len(whole) && err != nil { // Pebble itself refuses a manifest that lists tables which a merge has removed.
			require.Equal(t, filesOf(t, diskOf(t, files), "data/store"), filesOf(t, opts.FS, "data/store"), err)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, want, readAll(t, reopened), "with %d of %d bytes", size, len(whole))
		require.NoError(t, reopened.Close())
	}
}

// Releases before 0.8.0 do not record the size of the manifest, so an incomplete one may have been cut short.
func TestTruncatedManifestOfAnEarlierRelease(t *testing.T) {
	mem := vfs.NewMem()
	db := run(t, mem, Options{Retention: century})
	fill(t, db.DB, 3)
	db.stop()
	files := filesOf(t, mem, "data")
	delete(files, "data/store/"+sizeFile)

	intact := diskOf(t, files)
	require.Equal(t, integrity.NoLoss, run(t, intact, Options{Retention: century}).Loss())
	require.Contains(t, filesOf(t, intact, "data"), "data/store/"+sizeFile)

	const path = "data/store/MANIFEST-000001"
	files[path] = files[path][:len(files[path])-1]
	disk := diskOf(t, files)
	for range 2 {
		db = run(t, disk, Options{Retention: century})
		require.Equal(t, integrity.StoreOutdated, db.Loss())
		db.stop()
	}
}
