package retentionrules

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMatchedSeriesOfSeveralNodes(t *testing.T) {
	for name, c := range map[string]struct {
		own, other, want *Matched
	}{
		"none":              {own: &Matched{}, other: &Matched{}, want: &Matched{}},
		"some":              {own: &Matched{Series: 1}, other: &Matched{Series: 2}, want: &Matched{Series: 3}},
		"a replica is down": {own: &Matched{}, other: &Matched{AtLeast: true}, want: &Matched{AtLeast: true}},
		"an older release":  {own: &Matched{}},
	} {
		sum := Effect{Matched: c.own}
		sum.add(Effect{Matched: c.other})
		require.Equal(t, c.want, sum.Matched, name)
		require.Equal(t, name == "none", Rule{Effect: &sum}.MatchesNothing(), name)
	}
}
