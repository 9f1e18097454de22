package block

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

func TestOnlyColumnsThatStayUnpackedAreCharged(t *testing.T) {
	const pods, samples = 100, 400
	for name, c := range map[string]struct {
		tier    keys.Tier
		jitter  int64
		metrics string
		kept    bool
	}{
		"raw":                     {tier: keys.Raw, jitter: 1, metrics: "a", kept: true},
		"regular":                 {tier: keys.Raw, metrics: "a|b"},
		"downsampled, used once":  {tier: keys.M5, jitter: 1, metrics: "a"},
		"downsampled, used again": {tier: keys.M5, jitter: 1, metrics: "a|b|c", kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			var all []chunk.Series
			times := map[string][]int64{}
			for i := range int64(pods) {
				pod := fmt.Sprint(i)
				for j := range int64(samples) {
					times[pod] = append(times[pod], t0+i+j*1000+j%3*c.jitter)
				}
				for _, metric := range []string{"a", "b", "c"} {
					all = append(all, sampledAt(series.FromStrings("__name__", metric, "pod", pod), times[pod]...))
				}
			}
			fs := vfs.NewMem()
			db := openStore(t, fs)
			p := Open(ingest(t, fs, db, Meta{Part: keys.Part{Tier: c.tier, Start: t0}}, all), newTestCache(t))

			sel, taken := everything, int64(0)
			sel.Matchers = []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "__name__", c.metrics)}
			sel.Take = func(n int64) error {
				taken += n
				return nil
			}
			found, err := p.Select(db, sel)
			require.NoError(t, err)
			require.Equal(t, c.kept, taken > pods*samples*8, "%d bytes", taken)

			require.NotEmpty(t, found)
			for _, s := range found {
				ts, _, err := chunk.Decode(nil, nil, s.Chunks[0])
				require.NoError(t, err)
				require.Equal(t, times[string(s.Labels.Get("pod"))], ts)
			}
		})
	}
}
