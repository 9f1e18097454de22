package group

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTimestamps(t *testing.T) {
	const (
		every Schedule = 1000
		hash  uint64   = 12345
	)
	repeat := every.After(hash, 50_000)
	for name, c := range map[string]struct {
		at           moment
		newest, want int64
	}{
		"before a repeat":                {at: moment{repeat - 1, repeat - 1}, want: repeat - 1},
		"at a repeat":                    {at: moment{repeat, repeat}, want: repeat + 1},
		"twice in a millisecond":         {at: moment{repeat - 1, repeat - 1}, newest: repeat - 1, want: repeat + 1},
		"after the clock was set back":   {at: moment{repeat - 4500, repeat - 4500}, newest: repeat, want: repeat - 4500},
		"after a wait, with repeats":     {at: moment{repeat - 4500, repeat + 200}, newest: repeat, want: repeat + 1},
		"after a wait, without a repeat": {at: moment{repeat - 4500, repeat + 200}, want: repeat - 4500},
	} {
		require.Equal(t, c.want, every.timestamp(hash, c.at, c.newest), name)
	}
}
