package problems

import (
	"fmt"
	"time"
)

const daysUnderReplicated = "days-under-replicated"

// underReplicatedDays adds that some replicas have dropped days which others still have.
func (l *list) underReplicatedDays() {
	short := l.Shortfall
	if len(short.Nodes) == 0 {
		return
	}

	date := func(t int64) string { return time.UnixMilli(t).UTC().Format(time.DateOnly) }
	p := Problem{
		ID: daysUnderReplicated,
		Text: fmt.Sprintf("The days from %s to %s have too few replicas in %s, because a size limit or a shorter retention has dropped them on %s. "+
			"Repair does not copy them back.", date(short.Span.Mint), date(short.Span.Maxt), l.some(short.Shards), join(short.Nodes, "and")),
		Mend: "Give all nodes the same retention and enough space. To restore the replicas, then replace the nodes that lack the days, one at a time.",
	}
	if short.SizeLimited {
		p.Severity = Info
	}
	l.add(p)
}
