//go:build !race

package plan

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Unconfirmed replicas leave the same samples in doubt as replicas that have missed writes, but cause no error.
func TestUnconfirmedReplicasOnlyWarn(t *testing.T) {
	kinds := []placement.GapKind{placement.Missed, placement.Missed, placement.LostAcknowledged, placement.Expired}
	query := Query{Maxt: 1000}
	warned := 0
	for seed := range uint64(300) {
		w := newWorld(t, seed)
		for i := range w.Gaps {
			w.Gaps[i].Kind = kinds[w.r.IntN(len(kinds))]
		}
		restarted := w.r.Perm(len(w.Placement.Nodes))[w.r.IntN(len(w.Placement.Nodes)):]
		planWith := func(kind placement.GapKind) Plan {
			c := w.Cluster
			for _, node := range restarted {
				c.Gaps = append(slices.Clip(c.Gaps), placement.Gap{Node: id(node), Span: series.Always(), Kind: kind})
			}
			return Make(query, NewView(c))
		}
		trusting, strict, got := Make(query, NewView(w.Cluster)), planWith(placement.Missed), planWith(placement.Unconfirmed)

		for range 50 {
			f, at := series.Fingerprint(w.r.Uint64()), w.r.Int64N(query.Maxt)
			in := func(missing []Missing) bool {
				return slices.ContainsFunc(missing, func(m Missing) bool { return m.Shards.Has(f) && m.Mint <= at && at <= m.Maxt })
			}
			require.Equal(t, in(Temporary(trusting.Missing)), in(Temporary(got.Missing)), "seed %d: errors at %d\n%s", seed, at, got)
			require.Equal(t, in(strict.Missing), in(got.Missing), "seed %d: warnings at %d\n%s", seed, at, got)

			if in(got.Missing) && !in(trusting.Missing) {
				warned++
				readers := slices.DeleteFunc(slices.Clone(got.Parts), func(p Part) bool { return !p.Shards.Has(f) || at < p.Mint || p.Maxt < at })
				require.Len(t, readers, 1, "seed %d at %d\n%s", seed, at, got)
				require.True(t, readers[0].Gaps, "the node would refuse")
			}
		}
	}
	require.Greater(t, warned, 100)
}

func TestLacksKeepsUnconfirmedTimesApart(t *testing.T) {
	recent := placement.Gap{Node: id(0), Mint: 900, Maxt: 1000}
	history := placement.Gap{Node: id(0), Span: series.Always(), Kind: placement.Unconfirmed}
	view := NewView(Cluster{Placement: region(t, 3, 3, 1), Self: id(0), Alive: without(), Gaps: []placement.Gap{history, recent}})

	lack, _ := view.Lacks(nil, 0, 1000)
	require.Equal(t, recent, lack)

	lack, _ = view.Lacks(nil, 0, 500)
	history.Span = series.Span{Maxt: 500}
	require.Equal(t, history, lack)
}
