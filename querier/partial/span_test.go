//go:build !race

package partial

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func setOfColumn(c *Column) *Set {
	return &Set{Aggregate: *c.Aggregate, Groups: []GroupColumn{{Column: c}}}
}

// Columns with spans have the encoding and the results of columns for all steps, which is what other releases have.
func TestSpansChangeNothing(t *testing.T) {
	const steps = 40
	rng := rand.New(rand.NewPCG(5, 5))
	for i := range 100 * len(all) {
		a := aggregate(all[i%len(all)], steps, 0)
		for step := range a.Params {
			a.Params[step] = []float64{0.5, 1, 2}[rng.IntN(3)]
		}

		var padded, trimmed []*Set
		for part := range 1 + rng.IntN(3) {
			whole, own := a.New(), a.NewSpanning(Span{})
			for j := range rng.IntN(4) {
				v := randomSeries(rng, 1+rng.IntN(steps/2), true, rng.IntN(4) == 0)
				v.From = rng.IntN(steps - len(v.Floats) + 1)
				own.Add(name(10*part+j), v)
				v.Pad(steps)
				whole.Add(name(10*part+j), v)
			}
			require.Equal(t, setOfColumn(whole).Append(nil), setOfColumn(own).Append(nil))
			padded, trimmed = append(padded, setOfColumn(whole)), append(trimmed, roundTrip(t, setOfColumn(own)))
		}

		want, wantOK := Merge(padded...)
		got, ok := Merge(trimmed...)
		require.Equal(t, wantOK, ok)
		if !ok {
			continue
		}
		wantResults, wantNotes, wantOK := want.Groups[0].Column.Finish()
		results, notes, ok := got.Groups[0].Column.Finish()
		require.Equal(t, wantOK, ok)
		require.Equal(t, wantNotes, notes)
		requireSame(t, wantResults, results)
	}
}

func TestMergeAsksForTheStepsBetweenSpans(t *testing.T) {
	const steps = 10_000
	errFull := errors.New("full")
	take := func(bytes int64) error {
		if bytes > steps {
			return errFull
		}
		return nil
	}

	for _, op := range all {
		valueAt := func(step int) *Set {
			c := aggregate(op, steps, 1).NewSpanning(Span{})
			c.Add(name(step), Values{From: step, Floats: []float64{1}})
			decoded := roundTrip(t, setOfColumn(c))
			require.Less(t, decoded.Size(), int64(1000), op)
			return decoded
		}
		_, ok, err := MergeLimited(take, valueAt(0), valueAt(1))
		require.NoError(t, err, op)
		require.True(t, ok, op)

		_, _, err = MergeLimited(take, valueAt(0), valueAt(steps-1))
		require.ErrorIs(t, err, errFull, op)
	}
}
