package share

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

func TestWord(t *testing.T) {
	for text, w := range map[string]NodeState{
		"0100" + "0000000000000000" + "0000000000000000" + "0000000000000000": {},
		"0105" + "0100000000000000" + "0200000000000000" + "0300000000000000": {Targets: true, Discovers: true, Jobs: 1, Known: 2, View: 3},
		"0102" + "00000000000000ff" + "0000000000000000" + "0000000000000000": {Groups: true, Jobs: 0xff << 56},

		"0108" + strings.Repeat("00", 24) + "0000":          {Scrapes: true},
		"0108" + strings.Repeat("00", 24) + "0500" + "8601": {Scrapes: true, Discoveries: "\x02\x01\x00\x02\x01"},
	} {
		b := w.Append(nil)
		require.Equal(t, text, hex.EncodeToString(b))
		got, err := DecodeNodeState(append(b, "of a later version"...))
		require.NoError(t, err)
		require.Equal(t, w, got)
		for n := range b {
			_, err := DecodeNodeState(b[:n])
			require.Error(t, err)
		}
		b[0]++
		_, err = DecodeNodeState(b)
		require.Error(t, err)
	}
}

func TestCompare(t *testing.T) {
	a := []Job{
		{Name: "node", Config: 1, Targets: 3, Sum: 7},
		{Name: "own", Config: 1, Targets: 1, Sum: 1},
		{Name: "db", Config: 1, Targets: 2, Sum: 5},
		{Name: "web", Config: 1, Targets: 2, Sum: 5},
		{Name: "same", Config: 9, Targets: 9, Sum: 9},
	}
	b := []Job{
		{Name: "same", Config: 9, Targets: 9, Sum: 9},
		{Name: "web", Config: 1, Targets: 2, Sum: 6},
		{Name: "db", Config: 2, Targets: 2, Sum: 5},
		{Name: "node", Config: 1, Targets: 4, Sum: 8},
		{Name: "new", Config: 1, Targets: 1, Sum: 1},
	}
	require.Equal(t, []string{
		`job "db" is configured differently`,
		`a has no job "new"`,
		`job "node" has 3 targets on a and 4 on b`,
		`b has no job "own"`,
		`job "web" has 2 targets on both, with different labels`,
	}, Compare("a", a, "b", b))
	require.Empty(t, Compare("a", a, "b", a))

	config, targets := Digest(a)
	again, same := Digest([]Job{a[4], a[3], a[2], a[1], a[0]})
	require.Equal(t, [2]uint64{config, targets}, [2]uint64{again, same})
	a[0].Sum++
	again, same = Digest(a)
	require.Equal(t, config, again)
	require.NotEqual(t, targets, same)
	a[0].Config++
	again, _ = Digest(a)
	require.NotEqual(t, config, again)
}

// A node is reported when it has differed for five minutes. Changes that reach it at other times don't count.
func TestDifferences(t *testing.T) {
	var d Differences
	start := time.UnixMilli(1e12)
	at := func(minutes float64, own, other NodeState) []placement.NodeID {
		return d.Look(start.Add(time.Duration(minutes*float64(time.Minute))), own, map[placement.NodeID]NodeState{id(2): other})
	}
	word := func(known uint64) NodeState { return NodeState{Discovers: true, Jobs: 1, Known: known} }
	for i := range uint64(40) { // The targets change every half minute, and the other node learns of it two minutes later.
		require.Empty(t, at(float64(i)/2, word(i+4), word(i)))
	}
	for i := range 10 {
		require.Empty(t, at(20+float64(i)/2, word(50), word(49)))
	}
	require.Equal(t, []placement.NodeID{id(2)}, at(25, word(50), word(49)))
	require.Empty(t, at(26, word(49), word(49)))

	// A node without service discovery still has the jobs of the file.
	none := NodeState{Jobs: 1}
	for i := range 10 {
		require.Empty(t, at(30+float64(i), word(50), none))
	}
	none.Jobs = 2
	require.Empty(t, at(40, word(50), none))
	require.Equal(t, []placement.NodeID{id(2)}, at(45, word(50), none))
	require.Empty(t, d.Look(start.Add(time.Hour), none, nil))
	require.Empty(t, at(61, word(50), none))
}
