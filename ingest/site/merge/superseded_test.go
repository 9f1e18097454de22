package merge

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Only this site has got the push of a series. Another series of the group shows what the other site has got since.
func TestEndSuperseded(t *testing.T) {
	const repeated, ended = "1=1 8=1 12=1 16=1 20=1", "1=1 8=1 9=stale"
	sameMetric := series.FromStrings("__name__", "pushed", "job", "j", "state", "ok")
	otherMetric := series.FromStrings("__name__", "other", "job", "j")
	pushTime := series.FromStrings("__name__", pushTimeMetric, "job", "j")

	for name, c := range map[string]struct {
		sibling       series.Labels
		samples, want string
		expires       bool
	}{
		"a newer push of its metric": {sibling: sameMetric, samples: "9=1 16=1", want: ended},
		"the same with a TTL":        {sibling: sameMetric, samples: "9=1 16=1", want: ended, expires: true},
		"the same push":              {sibling: sameMetric, samples: "2=1 8=1 12=1", want: repeated},
		"a push of another metric":   {sibling: otherMetric, samples: "9=1 16=1", want: repeated},
		"a newer deletion":           {sibling: pushTime, samples: "1=1 8=1 9=stale", want: ended},
		"an older deletion":          {sibling: pushTime, samples: "-1=stale 1=1 8=1", want: repeated},
		"an expiry":                  {sibling: pushTime, samples: "1=1 8=1 9=stale", want: repeated, expires: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				own, rest := newSite(t, true, pushed, parse(t, repeated)), newSite(t, true, c.sibling, parse(t, c.samples))
				own.opts.Expires = func(string) bool { return c.expires }
				own.opts.Store.Read = func(_ context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
					span := series.Span{Mint: mint, Maxt: maxt}
					both := slices.Concat(own.batch(span), rest.batch(span))
					slices.SortFunc(both, chunk.CompareSeries)
					return chunk.SetOf(slices.DeleteFunc(both, func(s chunk.Series) bool { return !shards.Has(s.Fingerprint) })), nil, nil
				}

				gap := holeAfter(15)
				gap.Running = true
				if !slices.Equal(c.sibling, pushTime) {
					gap.Groups = []catalog.PushedGroup{{Key: string(group), List: listOf(c.sibling.Fingerprint())}}
				}
				for range 2 {
					require.NoError(t, own.EndSuperseded(t.Context(), gap))
					require.Equal(t, c.want, own.history().String())
				}
			})
		})
	}
}
