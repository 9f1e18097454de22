package querier_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Steps that were cached before the samples went missing must not hide that.
func TestReadsNeedAPolicyToLackSamples(t *testing.T) {
	var missing []coverage.Missing
	engine, err := querier.New(openDB(t), querier.Options{CacheBytes: 1 << 20, Missing: func() []coverage.Missing { return missing }})
	require.NoError(t, err)
	defer func() { require.NoError(t, engine.Close()) }()

	query := func(policy coverage.Policy) (coverage.Coverage, error) {
		window := querier.Window{Start: time.Unix(0, 0), End: time.Unix(3600, 0), Step: time.Minute}
		res, err := engine.Range(t.Context(), "sum(m)", window, querier.QueryOptions{Policy: policy})
		if err != nil {
			return coverage.Coverage{}, err
		}
		defer res.Close()
		return res.Coverage, nil
	}
	const noPolicy, repeats = 0, 3

	for _, cause := range coverage.Causes() {
		missing = nil
		for range repeats {
			covered, err := query(noPolicy)
			require.NoError(t, err)
			require.True(t, covered.Complete(), cause)
		}

		missing = []coverage.Missing{{Cause: cause, Mint: 60_000, Maxt: 120_000}}
		for range repeats {
			covered, err := query(coverage.PartialQuery)
			require.NoError(t, err)
			require.Equal(t, missing, covered.Missing)
		}

		_, err := query(noPolicy)
		require.Equal(t, querier.Unavailable, querier.KindOf(err), cause)
		_, _, err = engine.Newest(t.Context(), 0, 60_000, nil)
		require.Equal(t, querier.Unavailable, querier.KindOf(err), cause)
	}
}
