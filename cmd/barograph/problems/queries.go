package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// queriesRefused waits for longer than recently, since its condition outlasts the last refusal by that time.
var queriesRefused = &condition[string]{
	id: "queries-refused", severity: Warning, wait: recently + later, linger: later, position: 500,
	counters: func(s *nodeState) counts { return from(s.Engine, Engine.LimitHits) },
	detect:   eachIncrease(recently),
	describe: func(_ *list, n *cluster.NodeStatus, key string) Problem {
		return Problem{
			about: key, Text: fmt.Sprintf("%s rejects queries because they exceed barograph.query.%s.", n.Name, key),
			Mend: "Query fewer series or a shorter time range, or raise the limit if the node has memory to spare. The Running queries page shows the largest queries.",
		}
	},
}

// congestion is the number of waiting queries, and a description of the top consumer.
type congestion struct {
	waiting int64
	top     string
}

func (c *congestion) layout() layout { return layout{count: &c.waiting, lines: []any{&c.top}} }

var queriesWait = &condition[congestion]{
	id: "queries-wait", severity: Warning, wait: time.Minute, position: 680,
	detect: func(s *nodeState) []congestion {
		if c := from(s.Engine, Engine.Congestion); c != nil {
			return []congestion{{int64(c.Waiting), describeConsumer(c.Top)}}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, c congestion) Problem {
		p := Problem{
			Text: fmt.Sprintf("Queries on %s keep waiting for more than 5 seconds, or are rejected. Waiting now: %d.", n.Name, c.waiting),
			Mend: "The Running queries page shows the most expensive queries. Make them cheaper, list them in barograph.blocked_queries, or add cores and memory.",
		}
		if c.top != "" {
			p.Text += " The top consumer is " + c.top + "."
		}
		return p
	},
}

// describeConsumer quotes all names, since clients choose them.
func describeConsumer(k querier.QueryKey) string {
	var parts []string
	add := func(kind, name string) {
		if name != "" {
			parts = append(parts, fmt.Sprintf("%s %.64q", kind, name))
		}
	}
	add("the Grafana rule", k.GrafanaRule)
	add("the dashboard", k.Dashboard)
	add("the person", k.Person)
	add("the address", k.IP)
	add("the user", k.User)
	return strings.Join(parts, ", with ")
}

var queryLogFails = &condition[string]{
	id: "query-log-fails", severity: Warning, position: 390,
	detect: func(s *nodeState) []string { return textOf(s.QueryLog.Err()) },
	describe: func(_ *list, n *cluster.NodeStatus, cause string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s cannot write its query log: %s. Queries continue, but are missing from the log.", n.Name, cause),
			Mend: "Check the directory, the permissions and the disk of global.query_log_file. The node keeps trying.",
		}
	},
}

var deltasOmitted = &condition[string]{
	id: "deltas-omitted", severity: Warning, position: 520,
	counters: func(s *nodeState) counts { return metricvalue.ByLabel(s.OmittedDeltas) },
	detect:   eachIncrease(lately),
	describe: func(_ *list, n *cluster.NodeStatus, output string) Problem {
		return Problem{
			about: output,
			Text:  fmt.Sprintf("%s leaves OpenTelemetry deltas out of %s, because the receiver would compute wrong rates from them.", n.Name, strings.ReplaceAll(output, "_", " ")),
			Mend:  `Record their rates with a rule, and pass those on. To end this warning, exclude the series with __temporality__="delta".`,
		}
	},
}

// regionDown is listed once for each region that does not respond, however many nodes have noticed.
var regionDown = &condition[string]{
	id: "region-down", severity: Warning, wait: soon, linger: soon, position: 450, periodic: true,
	detect: func(s *nodeState) []string { return from(s.Regions, Regions.Down) },
	summarize: func(l *list, reports []report[string]) {
		nodes, since := map[string][]string{}, map[string]time.Time{}
		for _, r := range reports {
			region := r.payload
			nodes[region] = append(nodes[region], r.node.Name)
			if first, ok := since[region]; !ok || r.Since.Before(first) {
				since[region] = r.Since
			}
		}

		for _, region := range slices.Sorted(maps.Keys(nodes)) {
			to := joinOrCount(nodes[region])
			p := Problem{
				about: region, Since: since[region],
				Text: fmt.Sprintf("The region %s does not respond to %s. Global queries and rules read its second site if it has one; otherwise they fail or leave the region out.", region, to),
				Mend: "Check its nodes, the link to it, and its URLs and credentials under barograph.regions. The logs of the affected nodes show the error.",
			}
			if name, ok := strings.CutSuffix(region, " (copy)"); ok {
				p.Text = fmt.Sprintf("The second site of the region %s does not respond to %s. It cannot answer queries if the region fails.", name, to)
			}
			l.add(p)
		}
	},
}

var peerTooOld = &condition[string]{
	id: "peer-too-old", severity: Warning, position: 380,
	detect: func(s *nodeState) []string { return s.monitor.recentOldPeers() },
	describe: func(_ *list, n *cluster.NodeStatus, peer string) Problem {
		return Problem{
			about: peer,
			Text:  fmt.Sprintf("%s refuses to work with %s, whose release is too old. They exchange no samples.", n.Name, peer),
			Mend:  fmt.Sprintf("Upgrade it to %s or later, and finalize that upgrade.", protocol.Release(protocol.Oldest)),
		}
	},
}
