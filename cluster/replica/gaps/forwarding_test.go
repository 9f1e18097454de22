package gaps

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var nodeD, nodeE, nodeF = placement.NodeID{4}, placement.NodeID{5}, placement.NodeID{6}

// forwarding returns a placement of nodes a to f with the replicas of two shards, such as "abc".
func forwarding(epoch uint64, shards ...string) *placement.Placement {
	p := &placement.Placement{Epoch: epoch, Fence: 7, Bits: 1, Forwarding: true}
	for i := range byte(6) {
		p.Nodes = append(p.Nodes, placement.Node{ID: placement.NodeID{i + 1}})
	}
	for _, names := range shards {
		var replicas []placement.Replica
		for _, name := range []byte(names) {
			replicas = append(replicas, placement.Replica{Node: placement.NodeID{name - 'a' + 1}})
		}
		p.Shards = append(p.Shards, replicas)
	}
	return p
}

// running returns the tracker of node a, after its peers have confirmed.
func running(t *testing.T, p *placement.Placement) (*world, *Tracker) {
	w := newWorld()
	w.placement = p
	tracker := w.tracker(t, true)
	tracker.Update()
	time.Sleep(UpdateInterval)
	w.beats(tracker, p.Peers(nodeA)...)
	require.Empty(t, tracker.Gaps())
	return w, tracker
}

// during has some nodes confirm for a while.
func (w *world) during(d time.Duration, tracker *Tracker, ids ...placement.NodeID) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(UpdateInterval)
		w.beats(tracker, ids...)
	}
}

func wantShards(from time.Time, shards ...series.Shard) []placement.Gap {
	gaps := want(from)
	gaps[0].Shards = &series.ShardSet{Bits: 1}
	for _, s := range shards {
		gaps[0].Shards.Add(s)
	}
	return gaps
}

func TestOnlySharedShardsHaveAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, tracker := running(t, forwarding(9, "abc", "abd"))
		confirmed := time.Now()
		w.during(2*second, tracker, nodeB, nodeC)
		require.Equal(t, wantShards(confirmed, 1), tracker.Gaps())
		require.Equal(t, []placement.NodeID{nodeD}, tracker.SilentPeers())
		changes := tracker.Changes()
		w.during(2*second, tracker, nodeB)
		require.Equal(t, wantShards(confirmed, 0, 1), tracker.Gaps())
		require.Equal(t, changes+1, tracker.Changes())
	})
}

func TestFormerReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, tracker := running(t, forwarding(9, "abc", "def"))
		confirmed := time.Now()
		w.placement = forwarding(10, "abd", "def")
		w.placement.Former = []placement.Former{{Node: nodeC, Since: 7, Shards: []series.Shard{0}}}
		w.during(2*second, tracker, nodeB, nodeD)
		require.Equal(t, wantShards(confirmed, 0), tracker.Gaps(), "it may have hints")
		w.placement = forwarding(11, "abd", "def")
		w.beats(tracker, nodeB, nodeD)
		require.Empty(t, tracker.Gaps(), "it is released")
		require.Empty(t, w.lost)
	})
}

// A node that was cut off may have missed the writes of new peers for all that time, and those of nodes that it never knew.
func TestSkippedEpochs(t *testing.T) {
	for _, removal := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			w, tracker := running(t, forwarding(9, "abc", "def"))
			confirmed := time.Now()
			w.during(time.Minute, tracker)
			w.placement = forwarding(20, "ade", "def")
			if removal {
				w.placement.Removed = 15
			}
			w.beats(tracker, nodeD)
			require.Equal(t, wantShards(confirmed, 0), tracker.Gaps())
			learned := time.Now()
			w.during(2*second, tracker, nodeD, nodeE)
			require.Empty(t, tracker.Gaps())
			if removal {
				require.Equal(t, []series.Span{{Mint: confirmed.Add(-lateness).UnixMilli(), Maxt: learned.UnixMilli()}}, w.lost)
			} else {
				require.Empty(t, w.lost)
			}
		})
	}
}

// A removal elsewhere in the cluster does not concern a node whose peers have kept confirming.
func TestRemovalElsewhere(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, tracker := running(t, forwarding(9, "abc", "def"))
		w.placement = forwarding(12, "abc", "de")
		w.placement.Removed, w.placement.Nodes = 10, w.placement.Nodes[:5]
		w.during(2*second, tracker, nodeB, nodeC)
		require.Empty(t, tracker.Gaps())
		require.Empty(t, w.lost)
	})
}

func TestGoodbye(t *testing.T) {
	stopped := []placement.NodeID{nodeC}
	for name, c := range map[string]struct {
		shards  []string
		goodbye bool
		vouch   []placement.NodeID
		gap     bool
	}{
		"all other replicas vouch":       {[]string{"abc", "acd"}, true, []placement.NodeID{nodeB, nodeD}, false},
		"one has heard from it since":    {[]string{"abc", "acd"}, true, []placement.NodeID{nodeB}, true},
		"this node has had no goodbye":   {[]string{"abc", "acd"}, false, []placement.NodeID{nodeB, nodeD}, true},
		"a peer of other shards is mute": {[]string{"abc", "abd"}, true, []placement.NodeID{nodeB}, false},
		"a shard has no third replica":   {[]string{"abc", "ac"}, true, []placement.NodeID{nodeB}, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w, tracker := running(t, forwarding(9, c.shards...))
				left := time.Now()
				for range 50 {
					time.Sleep(UpdateInterval)
					w.heard = []peers.Heartbeat{{Node: nodeC, At: left, Epoch: 9, Goodbye: c.goodbye}}
					for _, id := range []placement.NodeID{nodeB, nodeD} {
						h := peers.Heartbeat{Node: id, At: time.Now(), Epoch: 9}
						if slices.Contains(c.vouch, id) {
							h.Stopped = stopped
						}
						w.heard = append(w.heard, h)
					}
					tracker.Update()
				}
				require.True(t, tracker.Silent(nodeC))
				if gaps := tracker.Gaps(); c.gap {
					require.Len(t, gaps, 1)
					require.Equal(t, series.Span{Mint: left.Add(-lateness).UnixMilli(), Maxt: math.MaxInt64}, gaps[0].Span)
				} else {
					require.Empty(t, gaps)
				}
			})
		})
	}
}

func TestReportedSilent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, tracker := running(t, forwarding(9, "abc", "def"))
		silent := func(dead placement.NodeID, reports map[placement.NodeID][]placement.NodeID) (ids []placement.NodeID) {
			tracker.SetReports(reports, func(id placement.NodeID) bool { return id != dead })
			for _, id := range []placement.NodeID{nodeA, nodeB, nodeC, nodeD, nodeE, nodeF} {
				if tracker.Silent(id) {
					ids = append(ids, id)
				}
			}
			return ids
		}
		type reports = map[placement.NodeID][]placement.NodeID
		d := []placement.NodeID{nodeD}
		require.Empty(t, silent(unknownNode, nil))
		require.Equal(t, d, silent(unknownNode, reports{nodeE: d, nodeF: d, nodeD: {nodeE, nodeF}}), "d is cut off, and blames both peers")
		require.Empty(t, silent(unknownNode, reports{nodeE: d}))
		require.Equal(t, d, silent(nodeF, reports{nodeE: d}), "only live peers count")
		require.Empty(t, silent(nodeF, reports{nodeF: d}))
		require.Empty(t, silent(nodeC, reports{nodeA: {nodeB}, nodeB: {nodeA}}), "a node trusts the heartbeats that it receives itself")
	})
}
