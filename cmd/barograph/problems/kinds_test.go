package problems

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each condition has a sentence, also for a single node. The manual lists all kinds of problems, ordered by severity.
func TestKinds(t *testing.T) {
	summarized := []declaration{
		regionDown, remoteWriteUnusable, discoveryFails, targetsInvalid, backupLate, backupFirst, backupForked, backupVanished, backupNotShared, backupSamplesLost,
	}
	for _, c := range conditions() {
		id := c.properties().id
		for _, alone := range []bool{false, true} {
			k := reporting(Condition{ID: id, Text: "a b\nc", Count: 7})
			k.Standalone = alone
			list := List(k)
			require.Len(t, list, 1, id)
			p := list[0]
			require.Less(t, rank(p.ID), len(kinds), id)
			if !slices.Contains(summarized, declaration(c)) {
				require.Equal(t, []string{id, "n2"}, []string{p.ID, p.Node})
				require.Regexp(t, `n2`, p.Text, id)
			}
			require.Regexp(t, `(?s)^[A-Z].*[.:]$`, p.Mend, id)
			require.Equal(t, p.Command != "", strings.HasSuffix(p.Mend, ":"), id)
		}
	}

	manual, err := os.ReadFile("../../../docs/reference/problems.md")
	require.NoError(t, err)
	var documented, all []string
	for _, m := range regexp.MustCompile("(?m)^\\| <a id=\"([a-z-]+)\"></a>`([a-z-]+)` \\| (critical|warning|info) \\|").FindAllStringSubmatch(string(manual), -1) {
		anchor, id, severity := m[1], m[2], m[3]
		require.Equal(t, id, anchor)
		documented = append(documented, id+" "+severity)
	}
	for _, k := range kinds {
		all = append(all, k.properties().id+" "+string(k.properties().severity))
	}
	require.Equal(t, all, documented, "the table in docs/reference/problems.md")
}

// A condition that is not in the fixture could change its encoding unnoticed.
func TestAllConditionsArePinned(t *testing.T) {
	fixture, err := os.ReadFile("testdata/v1/conditions.txt")
	require.NoError(t, err)
	for _, c := range conditions() {
		if id := c.properties().id; id != diskStalled.id && id != nodeDisconnected.id { // Gossip never carries these two.
			require.Contains(t, string(fixture), "\n"+id+" ")
		}
	}
}

func TestPayloadThatGossipHasCut(t *testing.T) {
	var u pushLimit
	layoutOf(&u).decode(Condition{Count: 7, Text: "max_groups\n1…"})
	require.Equal(t, pushLimit{key: "max_groups", used: 7}, u)
}
