package router

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// readLocalLabels makes a Router read labels from its fake store.
func readLocalLabels(o *Options) { o.LocalLabels = o.Local.(*store).AppendLabels }

// requireOnlyForeignCopies checks that the Router has copies exactly of the series that its node does not hold.
func requireOnlyForeignCopies(t *testing.T, g *region, all []series.Labels) {
	t.Helper()
	p := g.Placement()
	want := 0
	for _, ls := range all {
		if !p.Holds(ls.Fingerprint().Shard(p.Bits), g.opts.Self) {
			want += len(ls)
		}
	}
	require.EqualValues(t, want, g.LabelBytes())
}

func TestLabelsAreCopiedWhileTheStoreLacksThem(t *testing.T) {
	g := newRegion(t, found(t, 3, 3, 3), readLocalLabels)
	ref := g.refs(t, label(0))[0]

	g.own.fail(errFake)
	_, err := g.write(t, floats(1, ref))
	require.NoError(t, err)
	require.EqualValues(t, len(label(0)), g.LabelBytes())
	require.Contains(t, g.missed.held[id(0)], key("float", string(label(0)), 1))

	g.own.fail(nil)
	_, err = g.write(t, floats(2, ref))
	require.NoError(t, err)
	require.Zero(t, g.LabelBytes())
	require.Equal(t, label(0), g.Labels(ref))
	require.Equal(t, ref, g.refs(t, label(0))[0])
}

// After a restart, hints are delivered for series that only the head knows.
func TestStoredSeriesAreNotCopied(t *testing.T) {
	g := newRegion(t, found(t, 3, 3, 3), readLocalLabels)
	_, err := g.own.Refs(t.Context(), nil, sets(1))
	require.NoError(t, err)

	require.Equal(t, label(0), g.Labels(g.refs(t, label(0))[0]))
	require.Zero(t, g.LabelBytes())
}

// Neither the limits on new series nor a full table refuse a series that the head has removed while it was in use.
func TestOrphanIsNoNewSeries(t *testing.T) {
	g := newRegion(t, found(t, 3, 3, 3), func(o *Options) {
		readLocalLabels(o)
		o.MaxSeries = 1
	})
	orphan := g.refs(t, label(0))[0]
	_, err := g.write(t, floats(1, orphan))
	require.NoError(t, err)
	g.own.forget()

	rejected, err := g.write(t, floats(2, orphan))
	require.NoError(t, err)
	require.Equal(t, []frame.Rejected{{Index: 0, Reason: frame.UnknownRef}}, rejected)
	require.Empty(t, g.missed.frames, "no replica has failed")
	require.Equal(t, label(0), g.Labels(g.Find(nil, sets(1))[0]))
}

func TestOrphanNeverGetsOtherLabels(t *testing.T) {
	const fingerprint, removed, now = 7, 99, 1000
	table := newTable(1, 60)
	table.localLabels = newStore().AppendLabels

	orphan := table.create(fingerprint, label(0), removed, now)
	colliding := table.create(fingerprint, label(1), 0, now)
	require.Equal(t, label(1), table.labels(colliding))
	require.Nil(t, table.labels(orphan))

	require.Equal(t, 1, sweepAll(table, 2*now, 2*now+15))
	require.NotZero(t, table.create(fingerprint, label(2), 0, 2*now))
	require.Nil(t, table.labels(orphan))
	require.Nil(t, table.labels(colliding))
}

// steppedStore calls step before each call of a store.
type steppedStore struct {
	*store
	step func()
}

func (s steppedStore) Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	s.step()
	return s.store.Refs(ctx, dst, sets)
}

func (s steppedStore) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	s.step()
	return s.store.Append(ctx, f)
}

func (s steppedStore) AppendLabels(dst series.Labels, ref series.Ref) (series.Labels, bool) {
	s.step()
	return s.store.AppendLabels(dst, ref)
}

// forgetSome removes about half of some series.
func (s *store) forgetSome(rng *rand.Rand, all []series.Labels) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ls := range all {
		if rng.IntN(2) == 0 {
			delete(s.labels, s.refs[string(ls)])
			delete(s.refs, string(ls))
		}
	}
}

// newSteppedRegion returns a Router of three replicas, and a Writer on it. Like the outbox, it refuses a hint that lacks labels.
func newSteppedRegion(t *testing.T, p *placement.Placement, step func()) (*region, *ingest.Writer) {
	t.Helper()
	g := newRegion(t, p, func(o *Options) {
		local := steppedStore{o.Local.(*store), step}
		o.Local = local
		o.LocalLabels = local.AppendLabels
		o.Registerer = nil
		o.Patience = time.Nanosecond

		buffer := o.Missed
		o.Missed = func(node placement.NodeID, f *frame.Frame, labels func(series.Ref) series.Labels) error {
			defined := map[series.Ref]series.Labels{}
			for i := range elements(f) {
				ref := refAt(f, i)
				defined[ref] = labels(ref)
				if defined[ref] == nil {
					return errFake
				}
			}
			return buffer(node, f, func(ref series.Ref) series.Labels { return defined[ref] })
		}
	})
	w, err := ingest.NewWriter(g, ingest.Options{})
	require.NoError(t, err)
	return g, w
}

// mixedBatch returns a batch with a float, a histogram and an exemplar for each series, and what a replica has afterwards.
func mixedBatch(at int64, all []series.Labels) (*ingest.Batch, held) {
	b, want := batch(at, all), held{}
	trace := series.FromStrings("trace", "x")
	for i, ls := range all {
		b.Runs[i].Histograms = b.Runs[i].Floats
		b.Runs[i].Exemplars = b.Runs[i].Floats
		b.Histograms = append(b.Histograms, frame.Histogram{T: at, H: integers(float64(i))})
		b.Exemplars = append(b.Exemplars, frame.Exemplar{T: at, V: float64(i), Labels: trace})
		for _, kind := range []string{"float", "histogram", "exemplar " + trace.String()} {
			want[key(kind, string(ls), at)] = float64(i)
		}
	}
	return b, want
}

// eventually returns what a node has once its hints are delivered.
func (g *region) eventually(node placement.NodeID) held {
	all := g.has(node)
	maps.Copy(all, g.missed.held[node])
	return all
}

// Whenever the head removes series during a write, the write succeeds, and every replica gets exactly its samples.
func TestRemovalAtEachStepOfAWrite(t *testing.T) {
	p := found(t, 3, 3, 3)
	all := sets(6) // Two have been routed before, two are only in the head, and two are new.

	// write reports whether the write had that many steps.
	write := func(t *testing.T, fault func(*region), seed, removeAt uint64) bool {
		var g *region
		var stepsLeft int
		g, w := newSteppedRegion(t, p, func() {
			stepsLeft--
			if stepsLeft == 0 {
				g.own.forgetSome(rand.New(rand.NewPCG(seed, removeAt)), all)
			}
		})
		first, want := mixedBatch(1, all[:2])
		_, err := w.Append(t.Context(), first)
		require.NoError(t, err)
		_, err = g.own.Refs(t.Context(), nil, all[2:4])
		require.NoError(t, err)

		fault(g)
		stepsLeft = int(removeAt)
		second, more := mixedBatch(2, all)
		res, err := w.Append(t.Context(), second)

		where := fmt.Sprintf("seed %d, step %d", seed, removeAt)
		require.NoError(t, err, where)
		require.Equal(t, ingest.Result{Written: ingest.Counts{Samples: 6, Histograms: 6, Exemplars: 6}}, res, where)
		maps.Copy(want, more)
		for _, n := range p.Nodes {
			require.Equal(t, want, g.eventually(n.ID), "%s, node %s", where, n.Name)
		}
		return stepsLeft <= 0
	}

	for name, fault := range map[string]func(*region){
		"healthy":            func(*region) {},
		"peer is down":       func(g *region) { g.peers[id(1)].gone = true },
		"peer never answers": func(g *region) { g.peers[id(1)].later = func(func()) {} },
		"local disk is full": func(g *region) { g.own.fail(errFake) },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(4) {
				step := uint64(1)
				for write(t, fault, seed, step) {
					step++
				}
				require.Greater(t, step, uint64(20))
			}
		})
	}
}

// A write may fail if its series is removed repeatedly, but what is acknowledged reaches every replica.
func TestRemovalsDuringConcurrentWrites(t *testing.T) {
	const writers, rounds, stepsPerRemoval = 4, 50, 211
	p, all := found(t, 3, 3, 3), sets(6)
	var g *region
	var steps atomic.Uint64
	g, w := newSteppedRegion(t, p, func() {
		if n := steps.Add(1); n%stepsPerRemoval == 0 {
			g.own.forgetSome(rand.New(rand.NewPCG(1, n)), all)
		}
	})
	g.peers[id(1)].gone = true

	acknowledged := make([]held, writers*rounds)
	var wg sync.WaitGroup
	for writer := range writers {
		wg.Go(func() {
			for i := writer; i < len(acknowledged); i += writers {
				b, samples := mixedBatch(int64(i+1), all)
				if _, err := w.Append(t.Context(), b); err == nil {
					acknowledged[i] = samples
				}
			}
		})
	}
	wg.Wait()

	want := held{}
	for _, samples := range acknowledged {
		maps.Copy(want, samples)
	}
	require.NotEmpty(t, want)
	for _, n := range p.Nodes {
		require.Subset(t, g.eventually(n.ID), want, n.Name)
	}
}
