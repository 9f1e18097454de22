package push

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

// encodedRegexScope returns a scope with one regular expression, without compiling it.
func encodedRegexScope(regex string) []byte {
	return append(binary.AppendUvarint([]byte{0, byte(labels.MatchRegexp), 1, 'a'}, uint64(len(regex))), regex...)
}

func TestScopesHaveTheLimitsOfQueries(t *testing.T) {
	var cache scopes
	large := encodedRegexScope(strings.Repeat("a{1000}", 20))
	_, err := cache.decode(large)
	require.ErrorContains(t, err, "max_regex_size")
	cache.limits.Size = 100_000
	_, err = cache.decode(large)
	require.NoError(t, err)

	for i := range 20 { // Each takes over 2 MB.
		_, err := cache.decode(encodedRegexScope(fmt.Sprint(i, strings.Repeat("a{1000}", 9))))
		require.NoError(t, err)
	}
	require.Less(t, len(cache.decoded), 16, "the cache is limited by its size")
}
