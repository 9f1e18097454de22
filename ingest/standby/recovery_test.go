package standby

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestGroupsAreKeptForADayAfterEachRecovery(t *testing.T) {
	var m Cursor
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, poll := range []struct {
		name      string
		after     time.Duration
		recovered int64
		prune     bool
	}{
		{name: "a recovery before the first poll", recovered: 1, prune: true},
		{name: "a new recovery", after: time.Hour, recovered: 2},
		{name: "a node of an earlier release", after: time.Hour},
		{name: "just under a day", after: 23*time.Hour - time.Second, recovered: 2},
		{name: "a day", after: time.Second, recovered: 2, prune: true},
		{name: "the next recovery", after: time.Hour, recovered: 3},
	} {
		var prune bool
		now = now.Add(poll.after)
		m, prune = m.WithRecovery(poll.recovered, now).withPrimary("primary", now)
		require.Equal(t, poll.prune, prune, poll.name)
	}
}
