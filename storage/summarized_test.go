package storage

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	summarizedSeries, summarizedDays = 20, 4
	samplesPerSummarizedDay          = 24
)

// summarizedStore has a sample of each series in each hour of some days, in a part for each slot.
type summarizedStore struct {
	*DB
	t        *testing.T
	registry *prometheus.Registry
}

func newSummarizedStore(t *testing.T) *summarizedStore {
	s := &summarizedStore{t: t, registry: prometheus.NewRegistry()}
	s.DB = run(t, vfs.NewMem(), Options{Retention: century, Registerer: s.registry}).DB
	refs := define(t, s.DB, summarizedSeries)
	for hour := range int64(summarizedDays * samplesPerSummarizedDay) {
		put(t, s.DB, row(refs, midnight+hour*time.Hour.Milliseconds(), float64(hour)))
	}
	require.NoError(t, s.Flush(t.Context()))
	return s
}

func summarizingSelector() series.Selector {
	return series.Selector{
		Mint: math.MinInt64, Maxt: math.MaxInt64, Matchers: []*labels.Matcher{equal("__name__", "m")},
		Summaries: series.Summaries{Kind: series.SummarizeCounter, Span: series.Always()},
	}
}

// selectionCounts says what a selection has returned.
type selectionCounts struct{ series, summarized, raw int }

func (s *summarizedStore) selectWith(sel series.Selector) (n selectionCounts) {
	set, err := s.Select(s.t.Context(), sel)
	require.NoError(s.t, err)
	for set.Next() {
		n.series++
		var raw []chunk.Chunk
		for _, c := range set.At().Chunks {
			if c.Enc == chunk.Summarized {
				n.summarized += c.Samples
			} else {
				raw = append(raw, c)
			}
		}
		for it := chunk.NewIterator(raw); it.Next() != 0; {
			n.raw++
		}
	}
	require.NoError(s.t, set.Close())
	return n
}

func (s *summarizedStore) metric(name string) float64 {
	families, err := s.registry.Gather()
	require.NoError(s.t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue() + f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	require.Fail(s.t, "no such metric", name)
	return 0
}

const allSummarizedSamples = summarizedSeries * summarizedDays * samplesPerSummarizedDay

func TestRepeatedSelectionReadsNoRows(t *testing.T) {
	s, sel := newSummarizedStore(t), summarizingSelector()
	require.NoError(t, s.Seal(t.Context()))
	before, err := s.EstimateBytes(t.Context(), sel)
	require.NoError(t, err)

	want := selectionCounts{series: summarizedSeries, summarized: allSummarizedSamples}
	require.Equal(t, want, s.selectWith(sel))
	selects := s.metric("barograph_block_selects_total")
	require.Equal(t, want, s.selectWith(sel))
	require.Equal(t, selects, s.metric("barograph_block_selects_total"))

	after, err := s.EstimateBytes(t.Context(), sel)
	require.NoError(t, err)
	require.Less(t, after, before/2)

	sel.Summaries.Mint = midnight + 1
	perDay := summarizedSeries * samplesPerSummarizedDay
	require.Equal(t, selectionCounts{series: summarizedSeries, summarized: allSummarizedSamples - perDay, raw: perDay}, s.selectWith(sel), "the first day is not whole")
}

func TestOnlyAffectedSeriesAndDaysAreRead(t *testing.T) {
	s, sel := newSummarizedStore(t), summarizingSelector()
	require.NoError(t, s.Seal(t.Context()))
	s.selectWith(sel)

	put(t, s.DB, row(define(t, s.DB, 1), midnight+dayMillis+1, 0))
	want := selectionCounts{series: summarizedSeries, summarized: allSummarizedSamples - samplesPerSummarizedDay, raw: samplesPerSummarizedDay + 1}
	require.Equal(t, want, s.selectWith(sel), "a late sample in the head")
	require.NoError(t, s.Flush(t.Context()))
	require.Equal(t, want, s.selectWith(sel), "a late sample in a part of its own")

	require.NoError(t, s.Delete(t.Context(), midnight, midnight+1, equal("i", "7")))
	want.summarized, want.raw = want.summarized-samplesPerSummarizedDay, want.raw+samplesPerSummarizedDay-1
	require.Equal(t, want, s.selectWith(sel), "a deleted sample")

	require.NoError(t, s.Delete(t.Context(), math.MinInt64, math.MaxInt64, equal("i", "7")))
	require.Equal(t, summarizedSeries-1, s.selectWith(sel).series, "a deleted series")
}

func TestDroppedShardsLeaveTheSummaries(t *testing.T) {
	s, sel := newSummarizedStore(t), summarizingSelector()
	s.selectWith(sel)

	half := &series.ShardSet{Bits: 1}
	half.Add(0)
	holdings, err := s.Holdings(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.DropShards(t.Context(), half, holdings.Before))

	left := len(readAll(t, s.DB))
	require.Less(t, left, summarizedSeries)
	require.Equal(t, selectionCounts{series: left, summarized: left * summarizedDays * samplesPerSummarizedDay}, s.selectWith(sel))
}

func TestSummariesOfReplacedPartsAreEvicted(t *testing.T) {
	s := newSummarizedStore(t)
	s.selectWith(summarizingSelector())
	require.Positive(t, s.metric("barograph_summaries_bytes"))

	require.NoError(t, s.Seal(t.Context()))
	s.Maintain(t.Context(), time.Now())
	require.Zero(t, s.metric("barograph_summaries_bytes"))
}

// The parts are sealed after the selection has listed them. Their successor has the samples of parts whose summaries are cached.
func TestPartsAreReplacedDuringASelection(t *testing.T) {
	for name, cached := range map[string]bool{"cached": true, "not cached": false} {
		t.Run(name, func(t *testing.T) {
			s, sel := newSummarizedStore(t), summarizingSelector()
			sel.Summaries.Mint = midnight + 1
			if cached {
				s.selectWith(sel)
			}

			listed := s.listParts(sel, nil, s.policies.Load())
			whole, summaries := listed.wholeParts()
			require.NoError(t, s.Seal(t.Context()))
			_, err := (&summarizedSelection{partSelection: listed, whole: whole, summaries: summaries}).selectSummarized(t.Context(), nil)
			require.ErrorIs(t, err, errPartReplaced)
		})
	}
}

func TestSummariesBesideSeals(t *testing.T) {
	s, sel := newSummarizedStore(t), summarizingSelector()
	sel.Summaries.Mint = midnight + 1

	sealing, sealed := context.WithCancelCause(t.Context())
	var seal sync.WaitGroup
	defer seal.Wait()
	seal.Go(func() { sealed(s.Seal(t.Context())) })
	for done := false; !done; {
		done = sealing.Err() != nil
		n := s.selectWith(sel)
		require.Equal(t, allSummarizedSamples, n.summarized+n.raw)
	}
	require.True(t, errors.Is(context.Cause(sealing), context.Canceled), context.Cause(sealing))
}
