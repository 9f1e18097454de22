package push

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPushesAvoidTheTimestampsOfRepeats(t *testing.T) {
	const interval = 1000
	g := &group{hash: 12345}
	repeat := schedule(interval).after(g.hash, 50*interval)
	require.Equal(t, repeat-1, g.time(repeat-1, interval))
	require.Equal(t, repeat+1, g.time(repeat, interval))

	g.newest = repeat - 1
	require.Equal(t, repeat+1, g.time(repeat-1, interval), "a second push in the same millisecond")
}
