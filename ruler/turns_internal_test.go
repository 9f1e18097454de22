package ruler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// One group runs for 8 s, and another one for 4 s of that time: they take 6 s and 2 s of the node's time.
func TestBusyTimeIsShared(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var b busyClock
		time.Sleep(time.Second)
		first := b.add(1)
		time.Sleep(2 * time.Second)
		second := b.add(1)
		time.Sleep(4 * time.Second)
		require.Equal(t, 2*time.Second, b.add(-1)-second)
		time.Sleep(2 * time.Second)
		require.Equal(t, 6*time.Second, b.add(-1)-first)
		time.Sleep(time.Second)
		require.Equal(t, 6*time.Second, b.add(1)-first)
	})
}
