package vote

import (
	"encoding/hex"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
)

// parseBallots reads a word for each node: its value, "-" if it has none, or "?" if that is unknown. A dead node's ends in "+".
func parseBallots(t *testing.T, text string) (ballots Ballots) {
	for i, word := range strings.Fields(text) {
		word, dead := strings.CutSuffix(word, "+")
		one := Ballot{Name: "n" + strconv.Itoa(i), Alive: !dead, Known: word != "?"}
		if word != "-" && word != "?" {
			var err error
			one.Value, err = strconv.ParseUint(word, 10, 64)
			require.NoError(t, err)
		}
		ballots = append(ballots, one)
	}
	return ballots
}

func TestWinner(t *testing.T) {
	const inForce = 3
	for name, tc := range map[string]struct {
		ballots string
		want    uint64
	}{
		"one node is wrong":               {"3 1 3", 3},
		"the others leave it out":         {"- 1 -", 3},
		"the others run an older release": {"? 1 ?", 3},
		"most nodes have changed":         {"4 3 4", 4},
		"a tie":                           {"4 4 3 3", 3},
		"a tie with a dead node":          {"4 4 3 3+", 3},
		"a tie of two new values":         {"4 4 5 5+", 3},
		"only the wrong node lives":       {"3+ 1 3+", 3},
		"the supporters are dead":         {"4+ 4+ 3", 3},
		"the only node":                   {"1", 1},
		"no nodes":                        {"", 3},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, tc.want, parseBallots(t, tc.ballots).Winner(inForce)) })
	}
}

func TestNodesWithoutTheSettingMayBeLeftOut(t *testing.T) {
	const inForce = 3
	require.EqualValues(t, 4, parseBallots(t, "- 4 -").Voters().Winner(inForce))
	require.EqualValues(t, inForce, parseBallots(t, "- 4 ?").Voters().Winner(inForce))
	require.EqualValues(t, 4, parseBallots(t, "? 4 ?").Known().Winner(inForce))
}

func TestOutliers(t *testing.T) {
	for ballots, want := range map[string][]string{
		"7 7 7":     nil,
		"8 7 7":     {"n0"},
		"7 8":       {"n1"},
		"7 ? - 7":   nil,
		"7 7 8+":    nil,
		"7+ 7+ 8":   {"n2"},
		"9 7 8 7 -": {"n0", "n2"},
	} {
		b := parseBallots(t, ballots)
		require.Equal(t, want, b.Outliers(b.Commonest()), ballots)
	}
}

// fakePeers is a cluster of two nodes, as the first one sees it.
type fakePeers struct {
	peers.Peers
	entries    map[placement.NodeID][]byte
	secondDown bool
}

var first, second = placement.NodeID{1}, placement.NodeID{2}

func (*fakePeers) Placement() *placement.Placement {
	return &placement.Placement{Nodes: []placement.Node{{ID: first, Name: "a"}, {ID: second, Name: "b"}}}
}

func (f *fakePeers) Alive(id placement.NodeID) bool { return id == first || !f.secondDown }

func (f *fakePeers) Publish(_ string, value []byte) error {
	f.entries[first] = value
	return nil
}

func (f *fakePeers) Published(string) (all []gossip.Entry) {
	for id, value := range f.entries {
		all = append(all, gossip.Entry{Node: id, Value: value})
	}
	return all
}

func TestBoard(t *testing.T) {
	cluster := &fakePeers{entries: map[placement.NodeID][]byte{}}
	board := NewBoard(cluster)
	ofSecond := func(name string) Ballot { return board.Tally().Ballots(name)[1] }

	require.NoError(t, board.Publish(map[string]uint64{"a": 7}))
	require.NoError(t, board.Publish(map[string]uint64{"b": 0}))
	const released = "e8b7be43" + "0000000000000007" + "71beeff9" + "0000000000000000"
	require.Equal(t, released, hex.EncodeToString(cluster.entries[first]))
	require.False(t, ofSecond("a").Known)

	withIncompleteRecord := append(cluster.entries[first], 1, 2, 3)
	cluster.entries[second] = withIncompleteRecord
	require.Equal(t, Ballot{ID: second, Name: "b", Alive: true, Known: true, Value: 7}, ofSecond("a"))
	require.Equal(t, Ballot{ID: second, Name: "b", Alive: true, Known: true}, ofSecond("b"))
	require.False(t, ofSecond("of a later release").Known)

	delete(cluster.entries, second)
	cluster.secondDown = true
	require.Equal(t, Ballot{ID: second, Name: "b", Known: true, Value: 7}, ofSecond("a"), "a node that has stopped keeps its vote")
}
