package series

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestRegexBudget(t *testing.T) {
	b := RegexBudget{Limits: RegexLimits{Length: 1000, Size: 3000}}
	list, err := b.Matcher(labels.MatchRegexp, "a", strings.Repeat("host|", 2000)+"last")
	require.NoError(t, err, "lists are exempt")
	require.True(t, list.Matches("last"))
	_, err = b.Matcher(labels.MatchEqual, "a", strings.Repeat("x{1000}", 1000))
	require.NoError(t, err)
	_, err = b.Matcher(labels.MatchRegexp, "a", "x{1000}")
	require.NoError(t, err)
	require.Greater(t, b.Bytes(), int64(1000*InstructionBytes))
	_, err = b.Matcher(labels.MatchNotRegexp, "a", "y{1000}")
	require.ErrorContains(t, err, "max_regex_size", "the expressions count together")
	require.ErrorContains(t, new(RegexBudget).Spend(strings.Repeat(".", DefaultRegexLength+1)), "max_regex_length")
}
