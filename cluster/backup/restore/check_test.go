package restore

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
)

// check returns the backups that need each bad object. meanwhile runs after the manifests have been read.
func check(t *testing.T, b *Backup, all bool, meanwhile func()) (map[string][]int64, error) {
	t.Helper()
	c, err := b.NewCheck(t.Context(), all)
	require.NoError(t, err)
	meanwhile()
	var read atomic.Int64
	found, err := c.Run(t.Context(), func(n int64) { read.Add(n) })
	require.Equal(t, c.ReadBytes, read.Load())
	bad := map[string][]int64{}
	for _, d := range found {
		bad[d.Key] = d.Backups
	}
	return bad, err
}

// twoVersions writes a backup with two objects, and two backups in which a third object has replaced one of them.
func twoVersions(f *fixture) (shared, replaced archive.Object, entries [3]archive.Entry) {
	shared, replaced = f.add(floats("a", day0)), f.add(floats("b", day0))
	entries[0], _ = f.commit()
	f.days[day0] = f.days[day0][:1]
	f.add(floats("b", day0, day0+1))
	entries[1], _ = f.commit()
	entries[2], _ = f.commit()
	return shared, replaced, entries
}

func TestCheck(t *testing.T) {
	f := newFixture(t)
	shared, replaced, e := twoVersions(f)
	want := map[string][]int64{}
	expect := func(asOf int64, all bool) {
		t.Helper()
		bad, err := check(t, f.open(asOf), all, func() {})
		require.NoError(t, err)
		require.Equal(t, want, bad)
	}
	expect(newest, true)
	f.flipBit(replaced.Key)
	expect(newest, false)
	want["c1/"+replaced.Key] = []int64{e[0].Time}
	expect(newest, true)
	expect(e[0].Time, false)
	f.remove(replaced.Key)
	expect(newest, false)

	f.flipBit(shared.Key)
	want["c1/"+shared.Key] = []int64{e[0].Time, e[1].Time, e[2].Time}
	expect(newest, false)

	f.flipBit(e[2].Key)
	f.flipBit(f.ref.Key)
	f.remove(f.lists[day0].List.Key)
	want = map[string][]int64{
		"c1/" + e[2].Key: {e[2].Time}, "c1/" + f.ref.Key: {e[0].Time, e[1].Time}, "c1/" + f.lists[day0].List.Key: {e[1].Time},
		"c1/" + replaced.Key: {e[0].Time}, "c1/" + shared.Key: {e[0].Time},
	}
	expect(newest, true)
}

func TestCheckWhileTheClusterPrunes(t *testing.T) {
	f := newFixture(t)
	_, replaced, e := twoVersions(f)
	b, oldest := f.open(newest), f.open(e[0].Time)
	old, err := oldest.NewCheck(t.Context(), false)
	require.NoError(t, err)

	bad, err := check(t, b, true, func() {
		f.remove(e[0].Key)
		f.remove(replaced.Key)
	})
	require.NoError(t, err)
	require.Empty(t, bad)
	bad, err = check(t, b, true, func() {}) // The listed manifest is gone.
	require.NoError(t, err)
	require.Empty(t, bad)
	_, err = old.Run(t.Context(), func(int64) {})
	require.ErrorIs(t, err, ErrPruned)
}
