package ruler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
)

func TestStalledCluster(t *testing.T) {
	const now = 1_800_000_000_000
	ago := func(d time.Duration) int64 { return now - d.Milliseconds() }
	overdue := &ledger.Group{Since: 1, Began: ago(2 * time.Minute)}
	current := &ledger.Group{Since: 1, Began: ago(time.Minute)}
	outage := ledger.Outage{Begin: ago(2 * time.Minute), End: ago(time.Minute)}

	for name, c := range map[string]struct {
		heartbeat time.Duration
		groups    []*ledger.Group
		outages   []ledger.Outage
		want      bool
	}{
		"no rules":             {},
		"no leader":            {heartbeat: time.Minute, want: true},
		"no group advances":    {groups: []*ledger.Group{overdue}, want: true},
		"one group advances":   {groups: []*ledger.Group{overdue, current}},
		"a slow group":         {groups: []*ledger.Group{{Since: 1, Began: ago(2 * time.Minute), Seconds: 50}}},
		"a paused group":       {groups: []*ledger.Group{{Since: 1, Paused: true}}},
		"the wait for senders": {groups: []*ledger.Group{overdue}, outages: []ledger.Outage{outage}},
	} {
		v := &ledger.View{Alive: ledger.Alive{At: ago(c.heartbeat)}, Groups: c.groups, Outages: c.outages}
		everyMinute := func(*ledger.Group) (time.Duration, bool) { return time.Minute, true }
		require.Equal(t, c.want, noProgress(now, v, everyMinute), name)
	}
}
