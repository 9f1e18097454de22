package series

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestSortByLabelsHasTheOrderOfPrometheus(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	long := strings.Repeat("a", 127)
	texts := []string{"a", "a\x00", "aa", "ab", "b", "\x01", "abcdefgh", "abcdefghi", "abcdefghj", long, long + "a", long + long + "aa", long + "b"}

	for range 300 {
		// The fewer texts a list has, the more its label sets share.
		rng.Shuffle(len(texts), func(i, j int) { texts[i], texts[j] = texts[j], texts[i] })
		names, values := texts[:1+rng.IntN(4)], texts[:1+rng.IntN(len(texts))]
		list := make([]labels.Labels, rng.IntN(60))
		for i := range list {
			b := labels.NewBuilder(labels.EmptyLabels())
			for range rng.IntN(6) {
				b.Set(names[rng.IntN(len(names))], values[rng.IntN(len(values))])
			}
			list[i] = b.Labels()
		}

		want := slices.Clone(list)
		slices.SortFunc(want, labels.Compare)
		SortByLabels(list, func(ls labels.Labels) Labels { return FromLabels(nil, ls) })
		require.Equal(t, want, list)
	}
}
