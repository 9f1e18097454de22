package move

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDays(t *testing.T) {
	const now = 100*day + day/3
	for _, c := range []struct {
		before     int64
		done, left int
	}{{everything, 0, 31}, {100*day + 1, 0, 31}, {100 * day, 1, 30}, {71 * day, 30, 1}, {70 * day, 31, 0}, {60 * day, 31, 0}} {
		done, left := days(c.before, 70*day, now)
		require.Equal(t, []int{c.done, c.left}, []int{done, left}, c.before)
	}
}
