package problems

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage"
)

const (
	// slowStart has the seconds that the start took in Count, and the hold time in Text.
	slowStart = "slow-start"
	// replayLogInterval is the time between two lines about the progress of a replay.
	replayLogInterval = 10 * time.Second
)

// DescribeReplay returns the progress of a replay as the end of a sentence about its node.
func DescribeReplay(r *storage.ReplayProgress) string {
	return fmt.Sprintf("it has replayed %d %% of its write-ahead log, and needs about %s for the rest", r.Percent, r.Remaining)
}

// SetReplay records the progress of the replay, and logs it now and then. It must not be called concurrently.
func (m *Monitor) SetReplay(r storage.ReplayProgress) {
	m.replay.Store(&r)
	if now := time.Now(); now.Sub(m.replayLogged) >= replayLogInterval {
		m.replayLogged = now
		m.opts.Logger.Info("Replaying the write-ahead log", "percent", r.Percent, "remaining", r.Remaining)
	}
}

// EndReplay records that the replay is over. Only now can the node join its cluster, so it has been away for at least this long.
func (m *Monitor) EndReplay() {
	m.replay.Store(nil)
	m.startTook.Store(int64(time.Since(m.opts.Started)))
}

// Replay returns the progress of the replay. It is nil afterwards, and until there is an estimate.
func (m *Monitor) Replay() *storage.ReplayProgress { return m.replay.Load() }

// startConditions reports a start that has come close to having the node's shards copied to other nodes.
func (m *Monitor) startConditions() []cluster.HealthCondition {
	flags := &m.opts.Flags.Cluster
	took, hold := time.Duration(m.startTook.Load()), cmp.Or(time.Duration(flags.HoldTime), cluster.DefaultHold)
	if member := m.member.Load(); member != nil {
		hold = member.Cluster.Hold()
	}
	if flags.Name == "" || took <= hold/2 {
		return nil
	}
	return []cluster.HealthCondition{{ID: slowStart, Count: int64((took + time.Second - 1) / time.Second), Text: hold.String()}}
}

func describeSlowStart(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	// This start may not have been at the worst moment, and a restart of the machine takes time too.
	const reserve = 3
	took := time.Duration(s.Count) * time.Second
	minutes := int64(reserve*took/time.Minute) + 1
	return Problem{
		Text: fmt.Sprintf("%s took %s to start, which is over half of the hold time of %s. If a restart exceeds that, its shards are copied to other nodes.",
			n.Name, took, s.Text),
		Mend: fmt.Sprintf("Set --cluster.hold-time=%dm or more on all nodes at their next restart, or add nodes so that each has fewer series.", minutes),
	}
}

// withoutPremature leaves out that other nodes are missing while a starting node has had no time to find them.
func (c *checker) withoutPremature(now time.Time, list []Problem) []Problem {
	if c.Phase() != Starting || c.member.Load() == nil {
		return list
	}
	if c.joiningSince.IsZero() {
		c.joiningSince = now
	}
	if now.Sub(c.joiningSince) >= checkInterval {
		return list
	}
	return slices.DeleteFunc(list, func(p Problem) bool { return p.ID == "node-dead" || p.ID == "writes-fail" || p.ID == "queries-fail" })
}
