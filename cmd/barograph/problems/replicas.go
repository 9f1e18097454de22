package problems

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/querier/plan"
)

const (
	// outboxPercent is the percentage of the outbox in use at which a node reports outbox-fills.
	outboxPercent = 75
	// longestPass is the longest time that a full comparison with other replicas may take.
	longestPass = 8 * 24 * time.Hour
)

var writesFail = &kind{
	id: "writes-fail", severity: Critical, impairsRules: true,
	find: func(l *list) {
		s := &l.Status
		if s.Unwritable > 0 {
			zones := ""
			if len(s.Zones) > 1 {
				zones = ", or live replicas in only one zone"
			}
			l.add(Problem{
				Text: fmt.Sprintf("Writes get 503: %s have too few live replicas%s. Senders retry their samples.", l.someShards(s.Unwritable), zones),
				Mend: l.startAdvice(),
			})
		}
	},
}

var queriesFail = &kind{
	id: "queries-fail", severity: Critical, impairsRules: true,
	find: func(l *list) {
		s := &l.Status
		if u := l.Unanswered; u != nil {
			l.add(Problem{
				Text: fmt.Sprintf("Queries for %s get 503: the live nodes may lack some of these samples.", u),
				Mend: l.startAdvice(),
			})
		} else if s.Unreadable > 0 {
			l.add(Problem{
				Text: fmt.Sprintf("Queries for recent samples get 503: %s have too few live replicas to return every acknowledged sample.", l.someShards(s.Unreadable)),
				Mend: l.startAdvice(),
			})
		}
	},
}

// Span is a time range. A zero time leaves that end open.
type Span struct{ From, To time.Time }

func (s *Span) String() string {
	switch {
	case s.From.IsZero() && s.To.IsZero():
		return "samples"
	case s.From.IsZero():
		return "samples until " + timeText(s.To)
	case s.To.IsZero():
		return "samples since " + timeText(s.From)
	}
	return fmt.Sprintf("samples from %s to %s", timeText(s.From), timeText(s.To))
}

// unanswered returns the time range for which queries currently fail; nil if none do.
func (m *Member) unanswered(now time.Time) *Span {
	view := m.View()
	if view == nil {
		return nil
	}
	mint, maxt := m.DB.KeptFrom(now), now.UnixMilli()
	missing := plan.Temporary(plan.Make(plan.Query{Mint: mint, Maxt: maxt}, *view).Missing)
	if len(missing) == 0 {
		return nil
	}
	first, last := missing[0].Mint, missing[0].Maxt
	for _, m := range missing {
		first, last = min(first, m.Mint), max(last, m.Maxt)
	}
	var s Span
	if first > mint {
		s.From = time.UnixMilli(first).UTC()
	}
	if last < maxt {
		s.To = time.UnixMilli(last).UTC()
	}
	return &s
}

// startAdvice names the nodes to start.
func (l *list) startAdvice() string {
	var names []string
	for _, n := range l.down {
		names = append(names, n.Name)
	}
	switch len(names) {
	case 0:
		return "Add a node."
	case 1:
		return fmt.Sprintf("Start %s.", names[0])
	}
	return fmt.Sprintf("Start %s. If the problem remains, start the others, too.", join(names, "or"))
}

// someShards formats a number of shards as the subject of a sentence.
func (l *list) someShards(n int) string {
	if n >= l.Status.Shards {
		return "all shards"
	}
	return fmt.Sprintf("%d of %d shards", n, l.Status.Shards)
}

var shardsThin = &kind{
	id: "shards-thin", severity: Warning, wait: soon,
	find: func(l *list) {
		s := &l.Status
		if _, tooFew := l.remainingNodes(); !tooFew && s.Thin > 0 && len(l.down) == 0 {
			l.add(Problem{
				Text: fmt.Sprintf("%s have fewer than %d replicas. Writes and queries continue.", upper(l.someShards(s.Thin)), min(s.ReplicationFactor, len(s.Nodes))),
				Mend: "Do not shut down any node until the missing replicas have been copied. This happens automatically.",
			})
		}
	},
}

var samplesMissing = &kind{
	id: "samples-missing", severity: Info, wait: later,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		isExplained := len(l.down) > 0 || l.Unanswered != nil
		if len(n.Gaps) > 0 && n.State != "outside" && !isExplained {
			l.add(Problem{
				Node: n.Name,
				Text: fmt.Sprintf("%s may lack %s. Queries for that time read other replicas.", n.Name, gapsOf(n)),
				Mend: "Do not shut down any other node until it has fetched them from other replicas. This happens automatically.",
			})
		}
	}),
}

// gapsOf is the time from the first gap of a node to the last.
func gapsOf(n *cluster.NodeStatus) *Span {
	s := &Span{From: time.Unix(1<<40, 0)}
	open := false
	for _, g := range n.Gaps {
		switch {
		case g.From == nil:
			s.From = time.Time{}
		case g.From.Before(s.From):
			s.From = *g.From
		}
		open = open || g.To == nil
		if !open && g.To.After(s.To) {
			s.To = *g.To
		}
	}
	if open {
		s.To = time.Time{}
	}
	return s
}

// daysUnderReplicated says that some replicas have dropped days which others still have.
var daysUnderReplicated = &kind{
	id: "days-under-replicated", severity: Warning, wait: soon,
	find: func(l *list) {
		short := l.Shortfall
		if len(short.Nodes) == 0 {
			return
		}

		date := func(t int64) string { return time.UnixMilli(t).UTC().Format(time.DateOnly) }
		p := Problem{
			Text: fmt.Sprintf("The days from %s to %s have too few replicas in %s, because a size limit or a shorter retention has dropped them on %s. "+
				"Repair does not copy them back.", date(short.Span.Mint), date(short.Span.Maxt), l.someShards(short.Shards), join(short.Nodes, "and")),
			Mend: "Give all nodes the same retention and enough space. To restore the replicas, then replace the nodes that lack the days, one at a time.",
		}
		if short.SizeLimited {
			p.Severity = Info
		}
		l.add(p)
	},
}

// outboxUse is the percentage of the outbox that the hints for one node take.
type outboxUse struct {
	node    string
	percent int64
}

func (u *outboxUse) layout() layout { return layout{count: &u.percent, lines: []any{&u.node}} }

var outboxFills = &condition[outboxUse]{
	id: "outbox-fills", severity: Warning, linger: soon, position: 560,
	detect: func(s *nodeState) (all []outboxUse) {
		p := from(s.Cluster, Cluster.Placement)
		if p == nil {
			return nil
		}
		used := map[string]int64{}
		for _, id := range s.Outbox.Waiting() {
			if n, ok := p.Node(id); ok {
				used[n.Name] = percent(s.Outbox.Bytes(id), s.MaxHintBytes)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(used)) {
			all = append(all, when(used[name] >= outboxPercent, outboxUse{name, used[name]})...)
		}
		return all
	},
	describe: func(_ *list, n *cluster.NodeStatus, u outboxUse) Problem {
		return Problem{
			about: u.node, Text: fmt.Sprintf("%s is storing hints for %s, which is unavailable, and its outbox is %d %% full. When the outbox is full, the oldest hints are dropped, and %[2]s fetches those samples from other replicas later.", n.Name, u.node, u.percent),
			Mend: fmt.Sprintf("Start %s soon.", u.node),
		}
	},
}

var outboxGivenUp = &condition[none]{
	id: "outbox-given-up", severity: Warning, position: 570,
	counters: func(s *nodeState) counts { return total(s.outbox.DroppedBytes) },
	detect:   anyIncrease(lately),
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " has dropped hints for an unavailable node, because its outbox was full or series were deleted.",
			Mend: "Start that node. Do not shut down any other node until it has fetched the missing samples from other replicas.",
		}
	},
}

var repairLate = &condition[none]{
	id: "repair-late", severity: Warning, position: 590, periodic: true,
	detect: func(s *nodeState) []none {
		if s.Repairer == nil {
			return nil
		}
		age, ok := s.Repairer.LastPass()
		if !ok { // The first pass has had the time since the start.
			age = s.now.Sub(s.Started)
		}
		return when(age > longestPass, none{})
	},
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: n.Name + " has not completed an anti-entropy repair for more than eight days.",
			Mend: "See the error in the node's log.",
		}
	},
}
