package rules_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

func TestShorten(t *testing.T) {
	longest := strings.Repeat("n", rules.MaxNameBytes)
	require.Equal(t, longest, rules.Shorten(longest))
	require.NotEqual(t, rules.Shorten(longest+"a"), rules.Shorten(longest+"b"))

	short := rules.Shorten(strings.Repeat("世", 100_000))
	require.True(t, utf8.ValidString(short))
	require.Less(t, len(short), rules.MaxNameBytes+20)
}

// The timestamps of a group follow from its whole name, or nodes of different releases would disagree on them.
func TestTimestampsOfLongName(t *testing.T) {
	name := strings.Repeat("n", 2*rules.MaxNameBytes)
	g, err := rules.Parse("x", rules.Text{Name: name, YAML: "{name: " + name + ", interval: 1m, rules: []}"}, rules.Options{})
	require.NoError(t, err)

	const minute = 60_000
	require.EqualValues(t, xxhash.Sum64String("x;"+name)%minute, g.At(10*minute)%minute)
}
