package export

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
)

// summary describes a finished export, and what it leaves out.
func (s *state) summary() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }

	outcome := "is complete"
	if s.Notes.Missing != "" {
		outcome = "is partial: it has what the server had"
	}
	line("The export %s up to %s. Blocks: %d, samples: %d.", outcome, exportapi.FormatTime(s.End), len(s.Blocks), s.Samples)
	if len(s.Blocks) == 0 {
		line("No samples were exported. Check the selectors, the time range and the user's scope.")
	}
	if s.Notes.Missing != "" {
		line("The server lacked samples, which the export lacks too: %s", s.Notes.Missing)
	}

	if s.Notes.Downsampled {
		line("Downsampled data has the last sample of each window, and the samples around counter resets.")
		if s.Parameters.SkipAggregates {
			line("Its minimum, maximum, sum and count are left out.")
		} else {
			line("The aggregates of its floats are in NAME:window_min, NAME:window_max, NAME:window_sum and NAME:window_count.")
			if s.AggregatesBefore != math.MinInt64 {
				line("All floats before %s have these aggregates.", time.UnixMilli(s.AggregatesBefore).UTC().Format(time.DateOnly))
			}
		}
	}
	if len(s.Notes.Estimated.Names) > 0 {
		line("The increase of these counters is estimated where they were reset more than once in 5 minutes: %s.", s.Notes.Estimated)
	}

	if len(s.Notes.Deltas.Names) > 0 {
		line("Series of deltas are left out, because Prometheus would compute wrong rates from them: %s.", s.Notes.Deltas)
	}
	line("Exemplars, metric metadata and start timestamps are left out.")
	return b.String()
}
