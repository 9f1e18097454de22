package problems

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// mute lowers the problems with some IDs to Info, so that no alert fires for them, and sorts the list again. Their texts say
// so, for the clients that show nothing else.
func mute(list []Problem, ids []string) {
	for i := range list {
		if p := &list[i]; slices.Contains(ids, p.ID) {
			p.Muted, p.Severity, p.Text = true, Info, "Muted: "+p.Text
		}
	}
	sortList(list)
}

// MuteWarnings returns a warning for each unknown ID in barograph.problems.mute. That is no error, since nodes of a newer
// version may report it.
func MuteWarnings(f *config.File) (warnings []string) {
	for _, id := range f.Barograph.Problems.Mute {
		if rank(id) < 0 {
			warnings = append(warnings, fmt.Sprintf("barograph.problems.mute: this version has no problem with the ID %q", id))
		}
	}
	return warnings
}
