package storage

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// newDonor returns another node's storage with samples of the series, a quarter of an hour apart, and their positions.
// Label i of each series must be a letter.
func newDonor(t *testing.T, sets []series.Labels, start, end int64) (*DB, []spot) {
	t.Helper()
	donor := run(t, vfs.NewMem(), Options{Retention: century})
	refs, err := donor.Refs(context.Background(), nil, sets)
	require.NoError(t, err)
	var spots []spot
	for at := start + 11_000; at < end; at += 900_000 {
		f := &frame.Frame{}
		for n, ref := range refs {
			i := int(sets[n].Get("i")[0] - 'a')
			spots = append(spots, spot{i, at})
			f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, at), append(f.Values, valueAt(spot{i, at}))
		}
		put(t, donor.DB, f)
	}
	return donor.DB, spots
}

func everythingOf(t *testing.T, db *DB) chunk.SeriesSet {
	t.Helper()
	set, err := db.Select(context.Background(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
	require.NoError(t, err)
	return set
}

// imports is a store that gets its samples by repeated imports from another one, which gets the writes.
type imports struct {
	*randomly
	donor *randomly
}

// bring imports all samples of the donor.
func (s imports) bring(ctx context.Context) error {
	set, err := s.donor.Select(ctx, series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
	if err == nil {
		_, err = s.Import(ctx, set)
	}
	return err
}

func (s imports) Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	return s.donor.Refs(ctx, dst, sets)
}

func (s imports) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	return s.donor.Append(ctx, f)
}

func (s imports) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if err := s.bring(ctx); err != nil {
		return nil, err
	}
	return s.randomly.Select(ctx, sel)
}

func (s imports) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	if err := s.bring(ctx); err != nil {
		return nil, err
	}
	return s.randomly.LabelNames(ctx, sel)
}

func (s imports) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	if err := s.bring(ctx); err != nil {
		return nil, err
	}
	return s.randomly.LabelValues(ctx, name, sel)
}

func (s imports) Delete(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	return errors.Join(s.donor.Delete(ctx, mint, maxt, ms...), s.randomly.Delete(ctx, mint, maxt, ms...))
}

func (s imports) Flush(ctx context.Context) error {
	return errors.Join(s.donor.Flush(ctx), s.randomly.Flush(ctx))
}

func (s imports) Close() error { return errors.Join(s.donor.Close(), s.randomly.Close()) }

// Imported samples equal those of the other node: for every kind, in the head or in parts, sealed or not, and however often
// they are imported.
func TestConformanceOfImports(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	storagetest.Run(t, importsOpener())
}

func TestConcurrentImports(t *testing.T) { storagetest.RunConcurrent(t, importsOpener()) }

// importsOpener returns a function that opens DBs filled by imports for the conformance suite.
func importsOpener() func(*testing.T, string) storagetest.Store {
	const seeds = 2
	disks := map[string][2]*disk{}
	return func(t *testing.T, dir string) storagetest.Store {
		d, known := disks[dir]
		if !known {
			if !*thorough && len(disks) == seeds && strings.Contains(t.Name(), "random") {
				t.Skip("only with -thorough")
			}
			for i := range d {
				d[i] = &disk{fs: crashfs.New(), r: rand.New(rand.NewPCG(uint64(len(disks)), uint64(20+i)))}
			}
			disks[dir] = d
		}
		return imports{d[0].open(t), d[1].open(t)}
	}
}

// An imported day is one part regardless of the number of series, and each import has its own number.
func TestImportMakesDays(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	donor, spots := newDonor(t, []series.Labels{
		series.FromStrings("__name__", "m", "i", "a"), series.FromStrings("__name__", "m", "i", "b"),
	}, midnight+dayMillis/2, midnight+5*dayMillis/2)
	for n := range 3 {
		info, err := db.Import(t.Context(), everythingOf(t, donor))
		require.NoError(t, err)
		require.Equal(t, 3, info.Parts)
		require.Equal(t, int64(len(spots)), info.Samples)
		require.Len(t, db.parts.snapshot(), 3*(n+1))
	}
	require.NoError(t, db.Seal(t.Context()))
	require.Len(t, db.parts.snapshot(), 3)
	require.Equal(t, readAll(t, donor), readAll(t, db.DB))
}

// Imports coexist with flushes and seals, and a restart changes nothing.
func TestImportBesideTheHead(t *testing.T) {
	disk := vfs.NewMem()
	db := run(t, disk, Options{Retention: century})
	refs := define(t, db.DB, 2)
	put(t, db.DB, row(refs, midnight+1000, 1))
	donor, _ := newDonor(t, []series.Labels{series.FromStrings("__name__", "m", "i", "0")}, midnight, midnight+testSlot)
	_, err := db.Import(t.Context(), everythingOf(t, donor))
	require.NoError(t, err)
	put(t, db.DB, row(refs, midnight+2000, 2))
	before := readAll(t, db.DB)
	require.Len(t, before, 2)
	db.stop()
	db = run(t, disk, Options{Retention: century})
	require.Equal(t, before, readAll(t, db.DB), "samples in the log exist as without an import")
	db.Maintain(t.Context(), time.UnixMilli(midnight+2*dayMillis))
	require.Equal(t, before, readAll(t, db.DB))
}

type brokenSet struct {
	chunk.SeriesSet
	left   int
	closed bool
}

var errBroken = errors.New("broken")

func (s *brokenSet) Next() bool {
	s.left--
	return s.left >= 0 && s.SeriesSet.Next()
}

func (s *brokenSet) Err() error { return errBroken }

func (s *brokenSet) Close() error {
	s.closed = true
	return s.SeriesSet.Close()
}

func TestImportOfASetThatBreaks(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	donor, _ := newDonor(t, []series.Labels{
		series.FromStrings("__name__", "m", "i", "a"), series.FromStrings("__name__", "m", "i", "b"),
	}, midnight, midnight+dayMillis)
	set := &brokenSet{SeriesSet: everythingOf(t, donor), left: 1}
	_, err := db.Import(t.Context(), set)
	require.ErrorIs(t, err, errBroken)
	require.True(t, set.closed)
	require.Empty(t, readAll(t, db.DB))
	db.stop()
	_, err = db.Import(t.Context(), everythingOf(t, donor))
	require.ErrorIs(t, err, ErrClosed)
}

func TestWaitForMerges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := run(t, vfs.NewMem(), Options{})
		addDays := func(n int64) {
			var parts []*part
			for day := range n {
				parts = append(parts, db.newPart(block.Meta{Part: keys.Part{Start: day * dayMillis}}))
			}
			db.parts.add(parts...)
		}
		wait := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Millisecond)
			defer cancel()
			return db.WaitForMerges(ctx)
		}
		waitDuringRewrite := func() error { return db.withRewriting(t.Context(), wait) }

		addDays(2 * maxUnmergedParts)
		addDays(maxUnmergedParts)
		require.NoError(t, waitDuringRewrite(), "the first part of a day does not count")

		addDays(1)
		require.NoError(t, wait(), "nothing is being merged")
		require.ErrorIs(t, waitDuringRewrite(), context.DeadlineExceeded)
		require.Equal(t, time.Minute.Seconds(), testutil.ToFloat64(db.metrics.mergeWait))

		time.AfterFunc(time.Minute/2, func() { db.parts.replace(db.parts.snapshot()[:1]) })
		require.NoError(t, waitDuringRewrite())
	})
}
