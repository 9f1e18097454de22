package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// String prints the plan as in the package's example.
func (p Plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "select %s from %s to %s at epoch %d\n", p.Selectors(), formatTime(p.Mint), formatTime(p.Maxt), p.Epoch)
	line := func(what string, mint, maxt int64, more string) {
		b.WriteString("  " + what)
		if mint != p.Mint || maxt != p.Maxt {
			fmt.Fprintf(&b, " from %s to %s", formatTime(mint), formatTime(maxt))
		}
		b.WriteString(more + "\n")
	}
	merged := func(part Part) string {
		switch {
		case len(part.Sources) > 0:
			return ", merged there from"
		case part.Merged:
			return ", merged"
		}
		return ""
	}
	for _, part := range p.Ordered() {
		line(part.String(), part.Mint, part.Maxt, merged(part))
		for _, s := range part.Sources {
			line("  "+s.String(), s.Mint, s.Maxt, merged(s))
		}
	}
	for _, m := range p.Missing {
		line("missing: shards "+Shards(m.Shards), m.Mint, m.Maxt, ": "+m.Why)
	}
	if len(p.Parts)+len(p.Missing) == 0 {
		b.WriteString("  nothing to read\n")
	}
	return b.String()
}

// String prints the shards and times that are missing.
func (m Missing) String() string {
	if coverage.Query.Accepts(m.Cause) && m.Mint < 0 { // The request has no start.
		return fmt.Sprintf("shards %s until %s: %s", Shards(m.Shards), formatTime(m.Maxt), m.Why)
	}
	return fmt.Sprintf("shards %s from %s to %s: %s", Shards(m.Shards), formatTime(m.Mint), formatTime(m.Maxt), m.Why)
}

// String prints the part's node and shards.
func (p Part) String() string {
	return fmt.Sprintf("node %s: shards %s", p.Node, Shards(p.Shards))
}

// Selectors prints the selectors of the plan, each once.
func (p *Plan) Selectors() string {
	all := []string{Selector(p.Matchers)}
	for _, ms := range p.Others {
		if s := Selector(ms); !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return strings.Join(all, " and ")
}

// Selector prints matchers as {a="b", c=~"d"}.
func Selector(ms []*labels.Matcher) string {
	var b strings.Builder
	b.WriteByte('{')
	for i, m := range ms {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(m.String())
	}
	b.WriteByte('}')
	return b.String()
}

func formatTime(t int64) string { return time.UnixMilli(t).UTC().Format("2006-01-02T15:04:05.999Z") }

// Shards prints runs of shards: 0-3,7 of 16.
func Shards(s *series.ShardSet) string { return coverage.FormatShards(s) }
