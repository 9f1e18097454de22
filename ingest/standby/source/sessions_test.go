package source

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSessionsAreBoundedByTheirShares(t *testing.T) {
	for partitions, want := range map[int]int{256: 8, 128: 16, 1: maxSessions} {
		bubble.Test(t, func(t *testing.T) {
			const begun = 2 * maxSessions
			var s sessions
			for id := range uint64(begun) {
				x := s.begin("standby", func() feed.Poller { return nil })
				x.partitions = feed.AllPartitions().First(partitions)
				s.put(id, x)
				time.Sleep(time.Second)
			}
			for id := range begun {
				require.Equal(t, id >= begun-want, s.take(uint64(id), 0, time.Now()) != nil, "session %d", id)
			}
		})
	}
}
