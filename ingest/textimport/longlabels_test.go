//go:build !race

package textimport

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

func TestOnlyDistinctLongLabelsCount(t *testing.T) {
	h, l := ingest.NewHasher(), longLabels{limit: 2500}
	add := func(value string) error { return l.add(h, []series.Pair{{Name: []byte("a"), Value: []byte(value)}}) }
	for i := range 100 {
		require.NoError(t, add(strings.Repeat("x", 200)+strconv.Itoa(i)))
		require.NoError(t, add(strings.Repeat("x", 1000)+strconv.Itoa(i%2)))
	}
	require.ErrorContains(t, add(strings.Repeat("y", 1000)), "split the import")
	require.Error(t, l.err())
}
