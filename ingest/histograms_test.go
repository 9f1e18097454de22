package ingest_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// elsewhere is a Forwarder for all series.
type elsewhere struct{ histograms []frame.Histogram }

func (*elsewhere) Route() func(series.Fingerprint) bool {
	return func(series.Fingerprint) bool { return true }
}

func (e *elsewhere) Forward(_ context.Context, r *ingest.Remote) (res ingest.Result, _ error) {
	for _, remote := range r.Runs {
		span := r.Batch.Runs[remote.Run].Histograms
		e.histograms = append(e.histograms, r.Batch.Histograms[span.From:span.To]...)
		res.Written.Histograms += span.Len()
	}
	return res, nil
}

// oddHistograms returns a batch with one histogram to be normalized, an invalid one, one with three buckets, and an ordinary one.
func oddHistograms() *ingest.Batch {
	b := &ingest.Batch{Source: pairsSource{pairs("__name__", "wait")}}
	for i, h := range []*histogram.FloatHistogram{
		{ZeroThreshold: -1, PositiveSpans: []histogram.Span{{}}},
		{ZeroThreshold: math.NaN()},
		{PositiveSpans: []histogram.Span{{Length: 3}}, PositiveBuckets: []float64{1, 1, 1}},
		{ZeroThreshold: 1},
	} {
		b.Histograms = append(b.Histograms, frame.Histogram{T: time.Now().UnixMilli() + int64(i), FH: h})
	}
	b.Runs = []ingest.Run{{Key: rawKey(pairs("__name__", "wait")), Histograms: ingest.Span{To: uint32(len(b.Histograms))}}}
	return b
}

func TestOnlyNewHistogramsAreNormalized(t *testing.T) {
	for name, c := range map[string]struct {
		remote, stored, forwarded, upgrading bool
		areNew                               bool
	}{
		"from a client":                       {areNew: true},
		"before they are forwarded":           {remote: true, areNew: true},
		"forwarded":                           {forwarded: true},
		"forwarded during an upgrade":         {forwarded: true, upgrading: true, areNew: true},
		"from another cluster":                {stored: true},
		"from another cluster, and forwarded": {stored: true, remote: true},
	} {
		t.Run(name, func(t *testing.T) {
			store, forwarder := newFakeStore(), &elsewhere{}
			opts := ingest.Options{HistogramBuckets: func() int { return 2 }, ForwardersNormalize: func() bool { return !c.upgrading }}
			if c.remote {
				opts.Forwarder = forwarder
			}
			w, b := newWriter(t, store, opts), oddHistograms()
			b.Accepted = c.stored
			send := w.Append
			if c.forwarded {
				send = w.Coordinate
			}
			res, err := send(t.Context(), b)
			require.NoError(t, err)

			got := append(store.hists, forwarder.histograms...)
			require.Len(t, got, res.Written.Histograms)
			require.Equal(t, c.areNew, b.Runs[0].Refused)
			if !c.areNew {
				require.Empty(t, res.Rejections)
				require.Len(t, got, 4)
				require.Equal(t, oddHistograms().Histograms[0].FH, got[0].FH)
				return
			}
			require.Len(t, got, 2)
			require.Equal(t, "{count:0, sum:0}", got[0].FH.String())
			require.Zero(t, got[0].FH.ZeroThreshold)
			require.Empty(t, got[0].FH.PositiveSpans)
			require.EqualValues(t, 1, got[1].FH.ZeroThreshold)
			require.ElementsMatch(t, ingest.Rejections{
				{Reason: ingest.BadHistogram, Counts: ingest.Counts{Histograms: 1}, First: `the zero threshold is NaN of series {__name__="wait"}`},
				{Reason: ingest.HistogramTooLarge, Counts: ingest.Counts{Histograms: 1}, First: `too many buckets: 3 buckets or bounds, the limit is 2 of series {__name__="wait"}`},
			}, res.Rejections)
		})
	}
}
