package problems

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShortenedRetentionNamesOnlyARealLimit(t *testing.T) {
	for inForce, change := range map[string]string{
		"1y":            "shortens from 1y to 10d",
		"1y or 10GiB":   "shortens from 1y to 10d",
		"100y":          "shortens to 10d",
		"100y or 10GiB": "shortens to 10d",
	} {
		condition := Condition{ID: retentionShortened.id, Text: inForce + "\n10d\nfrom 2025-11-01 to 2025-12-23", Count: 90}
		problem := List(reporting(condition))[0]
		require.Equal(t, "In 1h30m, the retention of n2 "+change+". It will then delete or downsample its samples from 2025-11-01 to 2025-12-23.",
			problem.Text, inForce)
	}
}
