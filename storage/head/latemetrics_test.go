package head_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestLargeBacklogIsNotFilteredByMetric(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := changes.New()
		h := head.New(head.Options{Changes: log, OutOfOrderWindow: -1})
		refs := mustRefs(t, h, set(0), set(1), set(2))
		h.Append(&frame.Frame{Refs: refs[:1], Times: []int64{time.Now().UnixMilli()}, Values: []float64{1}})

		late := time.Now().Add(-time.Hour).UnixMilli()
		changesOfOthers := func(samples int) []series.Span {
			f := &frame.Frame{Values: make([]float64, samples)}
			for i := range samples {
				late++
				f.Refs, f.Times = append(f.Refs, refs[1+i%2]), append(f.Times, late)
			}
			before, _ := log.Since(changes.Stamp{})
			require.Empty(t, h.Append(f))
			_, changed := log.SinceFor(before, []changes.Metric{changes.MetricOf("other")})
			return changed
		}
		require.Empty(t, changesOfOthers(100_000))
		require.NotEmpty(t, changesOfOthers(1))
		time.Sleep(10 * time.Second)
		require.Empty(t, changesOfOthers(1))
	})
}
