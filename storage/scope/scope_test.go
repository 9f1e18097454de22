package scope

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestForce(t *testing.T) {
	s := New(labels.FromStrings("team", "a"), []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "ns", "shop-.*")})
	for name, tc := range map[string]struct {
		in      []string
		violate string
	}{
		"missing label": {in: []string{"ns", "shop-1"}},
		"same value":    {in: []string{"team", "a", "ns", "shop-1"}},
		"empty value":   {in: []string{"team", "", "ns", "shop-1"}},
		"other value":   {in: []string{"team", "b", "ns", "shop-1"}, violate: `team="a"`},
		"no match":      {in: []string{"ns", "bank"}, violate: `ns=~"shop-.*"`},
		"no label":      {violate: `ns=~"shop-.*"`},
	} {
		var pairs []series.Pair
		for i := 0; i < len(tc.in); i += 2 {
			pairs = append(pairs, series.Pair{Name: []byte(tc.in[i]), Value: []byte(tc.in[i+1])})
		}
		pairs, err := s.Force(pairs)
		ls, labelsErr := s.ForceLabels(labels.FromStrings(tc.in...))
		if tc.violate != "" {
			require.ErrorContains(t, err, tc.violate, name)
			require.Equal(t, err, labelsErr, name)
			continue
		}
		require.NoError(t, err, name)
		require.NoError(t, labelsErr, name)
		got, err := series.FromPairs(nil, pairs)
		require.NoError(t, err, name)
		require.Equal(t, series.FromStrings("ns", "shop-1", "team", "a"), got, name)
		require.Equal(t, `{ns="shop-1", team="a"}`, ls.String(), name)
		require.True(t, s.Contains(ls.Get), name)
	}
}

// A label that is forced differs from one that is only required.
func TestKeysDiffer(t *testing.T) {
	forced := New(labels.FromStrings("team", "a"), nil)
	required := New(labels.EmptyLabels(), forced.Matchers())
	require.Equal(t, forced.String(), required.String())
	require.NotEqual(t, forced.Key(), required.Key())
}

func TestUnrestricted(t *testing.T) {
	require.Nil(t, New(labels.EmptyLabels(), nil))
	require.Nil(t, Of(t.Context()))
	ctx := WithUser(t.Context(), &User{Name: "a", Scope: New(labels.FromStrings("team", "a"), nil)})
	require.Equal(t, "a", UserOf(ctx).Owner())
	require.False(t, Of(ctx).Contains(labels.EmptyLabels().Get))
	ctx = WithUser(ctx, nil)
	require.Empty(t, UserOf(ctx).Owner())
	require.True(t, Of(ctx).Contains(labels.EmptyLabels().Get))
}
