package repair

import (
	"context"
	"encoding/hex"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// april is the start of the month in which inWorld runs. The samples begin six days earlier.
var april = time.Date(2000, time.April, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

func (m *member) MergedBefore(time.Time) int64 {
	if m.world.aged {
		return april
	}
	return math.MinInt64
}

// Folding says that an aged world has downsampled the first three days of april.
func (m *member) Folding(time.Time) series.Span {
	if m.world.aged {
		return series.Span{Mint: april + 3*dayMillis + 1, Maxt: april + 3*dayMillis + hourMillis}
	}
	return series.Span{Maxt: -1}
}

func (m *member) Quarantine(string) error {
	m.world.change(func() {
		if m.corrupt != nil {
			m.lose(m.corrupt.Mint, m.corrupt.Maxt, 0)
			m.corrupt = nil
		}
	})
	return nil
}

func (w *world) extentOf(s sample) series.Span {
	if w.aged && s.t < april {
		return series.MonthOf(s.t)
	}
	return series.Aligned(s.t, dayMillis)
}

func (m *member) Extents(_ context.Context, sel series.Selector) (all []series.Extent, _ error) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	for s := range m.samples {
		if sel.Mint <= s.t && s.t <= sel.Maxt {
			all = append(all, series.Extent{Span: m.world.extentOf(s), Bytes: 1})
		}
	}
	return series.JoinExtents(all), nil
}

func inAgedWorld(t *testing.T, f func(t *testing.T, w *world, one *member)) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		w.aged = true
		for _, n := range w.nodes {
			n.read = map[sample]int{}
		}
		f(t, w, one)
	})
}

// startTogether starts the nodes so that none compares anything before all can respond.
func (w *world) startTogether() (stop func()) {
	p := w.placement
	w.placement = nil
	stop = w.startAll()
	w.change(func() { w.placement = p })
	return stop
}

func (w *world) waitForPass() {
	for _, n := range w.nodes {
		w.wait("a pass", time.Hour, func() bool { return !math.IsInf(n.passed(), 1) })
	}
}

func TestPassReadsEachReplicaOnce(t *testing.T) {
	inAgedWorld(t, func(t *testing.T, w *world, _ *member) {
		// These samples are neither recent in the first pass, nor expired in the second.
		old := series.Span{Mint: april - 2*dayMillis, Maxt: april + 5*dayMillis}
		requireReads := func(want int) {
			w.mu.Lock()
			defer w.mu.Unlock()
			for _, n := range w.nodes {
				for s := range n.samples {
					if old.Mint <= s.t && s.t <= old.Maxt {
						require.Equal(t, want, n.read[s], time.UnixMilli(s.t).UTC())
					}
				}
			}
		}

		defer w.startTogether()()
		w.waitForPass()
		requireReads(1)

		time.Sleep(pastEvery + time.Hour)
		requireReads(2)
	})
}

func TestMonthIsFetchedOnlyWhereItDiffers(t *testing.T) {
	lost := series.Span{Mint: april - 4*dayMillis, Maxt: april - 2*dayMillis - 1}
	for name, isKnown := range map[string]bool{"in a round": false, "as a gap": true} {
		t.Run(name, func(t *testing.T) {
			inAgedWorld(t, func(t *testing.T, w *world, one *member) {
				if !isKnown {
					one.lose(lost.Mint, lost.Maxt, 3)
				}
				defer w.startTogether()()
				w.waitForPass()
				if isKnown {
					w.change(func() { one.lose(lost.Mint, lost.Maxt, 3) })
					require.NoError(t, one.Lacks(Gap{From: april - 7*dayMillis, To: april - 1, Forgot: true}))
					w.wait("the gap is closed", time.Hour, func() bool { return len(one.Gaps()) == 0 })
				}

				require.True(t, w.same(node(1), node(2), math.MaxInt64))
				for _, f := range one.fetches {
					require.Equal(t, lost, series.Span{Mint: f.Mint, Maxt: f.Maxt})
				}
			})
		})
	}
}

func TestDownsampledDayIsFetchedAtOnce(t *testing.T) {
	inAgedWorld(t, func(t *testing.T, w *world, one *member) {
		day := series.Aligned(april+dayMillis, dayMillis)
		one.lose(day.Mint, day.Maxt, 0)
		defer w.startTogether()()
		w.waitForPass()

		require.True(t, w.same(node(1), node(2), math.MaxInt64))
		require.Len(t, one.fetches, 1)
	})
}

// Repair may see the gap of a corrupt part before the node has taken that part out of use.
func TestCorruptPartIsNotCompared(t *testing.T) {
	inAgedWorld(t, func(t *testing.T, w *world, one *member) {
		march := series.MonthOf(april - 1)
		one.corrupt = &march
		defer w.startTogether()()
		w.waitForPass()

		require.NoError(t, one.Lacks(Gap{From: march.Mint, To: march.Maxt, Forgot: true, Parts: []string{"march"}}))
		w.wait("the gap is closed", time.Hour, func() bool { return len(one.Gaps()) == 0 })
		require.NoError(t, one.Quarantine("march"))
		require.True(t, w.same(node(1), node(2), math.MaxInt64))
	})
}

// A node whose files were replaced while it was down must not rely on what the checker saw before.
func TestRestartedNodeIsCheckedAgain(t *testing.T) {
	inAgedWorld(t, func(t *testing.T, w *world, _ *member) {
		defer w.startTogether()()
		w.waitForPass()

		for _, n := range w.nodes {
			n.stop()
			w.change(func() { n.lose(0, april, 3) })
			require.NoError(t, n.disk.Remove(n.path()))
			time.Sleep(time.Minute)
			n.start()

			w.waitForPass()
			require.True(t, w.same(node(1), node(2), math.MaxInt64))
			require.True(t, w.same(node(1), node(3), math.MaxInt64))
		}
	})
}

func TestCheckerForgetsAndLimitsVerdicts(t *testing.T) {
	inAgedWorld(t, func(t *testing.T, w *world, one *member) {
		defer w.startTogether()()
		w.waitForPass()
		request := checkRequest{epoch: w.placement.Epoch, Shards: setOf(w.placement.Bits, []series.Shard{0}), Slot: 1}

		known := <-one.verdicts
		known.expire(request.epoch, time.Now())
		for i := int64(1); len(known.equal) < maxVerdicts; i++ {
			known.equal[verdictKey{Mint: i}] = time.Now()
		}
		one.verdicts <- known

		response, err := one.askChecker(t.Context(), one.id, request)
		require.NoError(t, err)
		require.Equal(t, []bool{true}, response.equal)
		request.epoch++
		_, err = one.askChecker(t.Context(), one.id, request)
		require.ErrorIs(t, err, errOtherPlacement)

		known = <-one.verdicts
		require.Len(t, known.equal, maxVerdicts)
		ofNextPlacement := known
		ofNextPlacement.expire(request.epoch, time.Now())
		require.Empty(t, ofNextPlacement.equal)
		known.expire(known.epoch, time.Now().Add(maxVerdictAge+time.Second))
		require.Empty(t, known.equal)
		one.verdicts <- known
	})
}

func TestWindowFetchesAreDividedBySeries(t *testing.T) {
	const days, maxSamples = 2, 100
	q := DigestRequest{Shards: setOf(2, []series.Shard{0, 1, 2, 3}), Maxt: days*dayMillis - 1, Slot: dayMillis}
	small, large := series.Digest{Samples: 20}, series.Digest{Samples: 90}
	there := []series.Digest{small, small, small, {}, {}, {}, large, large}

	require.Equal(t, []TimeRange{
		{Shards: setOf(2, []series.Shard{0, 1}), Maxt: q.Maxt},
		{Shards: setOf(3, []series.Shard{6}), Maxt: q.Maxt},
		{Shards: setOf(3, []series.Shard{7}), Maxt: q.Maxt},
	}, windowFetches(q, make([]series.Digest, len(there)), there, maxSamples))
}

func someCheck() (checkRequest, checkResponse) {
	return checkRequest{DigestRequest: someRequest(), epoch: 41, maxAge: time.Hour}, checkResponse{age: time.Minute, equal: []bool{true, false, true}}
}

func TestGoldenCheck(t *testing.T) {
	q, a := someCheck()
	got := "request " + hex.EncodeToString(q.encode()) + "\nresponse " + hex.EncodeToString(a.encode()) + "\n"
	require.Equal(t, golden.Fixture(t, "testdata/v1/check.txt", got), got)
}

func FuzzCheck(f *testing.F) {
	q, a := someCheck()
	f.Add(q.encode())
	f.Add(a.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if request, err := decodeCheckRequest(b); err == nil {
			again, err := decodeCheckRequest(request.encode())
			require.NoError(t, err)
			require.Equal(t, request, again)
		}
		if response, err := decodeCheckResponse(b, len(a.equal)); err == nil {
			again, err := decodeCheckResponse(response.encode(), len(a.equal))
			require.NoError(t, err)
			require.Equal(t, response, again)
		}
	})
}
