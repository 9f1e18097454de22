package links

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// parseLinks reads "a>b" as a link that fails, and "a~b" as one that heals.
func parseLinks(text string) (links []Link) {
	for one := range strings.FieldsSeq(text) {
		l := Link{From: placement.NodeID{one[0]}, To: placement.NodeID{one[2]}}
		if one[1] == '>' {
			l.Fault = rpc.Dropped
		}
		links = append(links, l)
	}
	return links
}

func TestWhoYields(t *testing.T) {
	ranks := map[placement.NodeID]rank{{'a'}: following, {'b'}: following, {'c'}: leading, {'A'}: yielding}
	for name, c := range map[string]struct {
		links     string
		spareable int
		want      string
	}{
		"a closed port":                    {"a>c b>c", 1, "c"},
		"no way out":                       {"a>b a>c", 1, "a"},
		"one end of a link":                {"a>b b>a", 1, "b"},
		"not the leader":                   {"a>c", 1, "a"},
		"not an earlier release":           {"c>z", 1, "c"},
		"whoever yields already":           {"A~b", 1, "A"},
		"all ports are closed":             {"a>b b>c c>a", 1, ""},
		"beside a dead node":               {"a>b", 0, ""},
		"a zone":                           {"a>c a>d a>e b>c b>d b>e", 2, "ba"},
		"another node fails while A heals": {"c~A A>b c>b", 1, "b"},
	} {
		got := ""
		for _, id := range whoYields(parseLinks(c.links), ranks, func(ids []placement.NodeID) bool { return len(ids) <= c.spareable }) {
			got += string(id[:1])
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestLinkBreaksAndHeals(t *testing.T) {
	var s probeState
	now := time.Now()
	probe := func(count int, fault rpc.Fault) bool {
		for range count {
			s, now = s.after(now, now.Add(rpc.ProbeTimeout), fault, nil), now.Add(rpc.ProbeTimeout)
		}
		return s.isBroken
	}
	require.False(t, probe(1, rpc.Dropped))
	require.True(t, probe(1, rpc.Hung))
	require.True(t, probe(29, rpc.NoFault))
	require.True(t, probe(1, rpc.Hung))
	require.True(t, probe(29, rpc.NoFault), "a relapse starts the minute again")
	require.False(t, probe(1, rpc.NoFault))
}

func TestReportFormat(t *testing.T) {
	r := report{rank: following, links: parseLinks("a>b")}
	encoded := r.encode()
	require.Equal(t, []byte{2, 'b', 17: 1}, encoded)
	require.Equal(t, r, decodeReport(placement.NodeID{'a'}, encoded))
	require.Zero(t, decodeReport(placement.NodeID{'a'}, encoded[:9]))

	r.links = parseLinks(strings.Repeat("a>b ", 100))
	require.Len(t, decodeReport(placement.NodeID{'a'}, r.encode()).links, maxReported)
}
