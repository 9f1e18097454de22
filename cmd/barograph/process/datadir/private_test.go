package datadir

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOwnEntriesAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/storage.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| Name | Contents | If it is missing |")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")

	documented := map[string]bool{}
	topLevelName := regexp.MustCompile(" `([^`/]+)")
	for row := range strings.Lines(table) {
		names, _, _ := strings.Cut(row, " | ")
		for _, match := range topLevelName.FindAllStringSubmatch(names, -1) {
			documented[match[1]] = true
		}
	}
	delete(documented, "*.new") // Only those of the other names are the node's.
	require.ElementsMatch(t, slices.Collect(maps.Keys(documented)), ownEntries)
}
