package problems

import (
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/querier"
)

// queriesWait is the condition of a node that holds up or rejects queries. Text: the top consumer; Count: waiting queries.
const queriesWait = "queries-wait"

// WatchQueries adds the problem of a congested engine.
func (m *Monitor) WatchQueries(e *querier.Engine) { m.engine.Store(e) }

func (m *Monitor) queryConditions() []cluster.HealthCondition {
	e := m.engine.Load()
	if e == nil {
		return nil
	}
	c := e.Congestion()
	if c == nil {
		return nil
	}
	return []cluster.HealthCondition{{ID: queriesWait, Text: describeConsumer(c.Top), Count: int64(c.Waiting)}}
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

func describeQueriesWait(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	p := Problem{
		Text: fmt.Sprintf("Queries on %s keep waiting for more than 5 seconds, or are rejected. Waiting now: %d.", n.Name, s.Count),
		Mend: "The Running queries page shows the most expensive queries. Make them cheaper, list them in barograph.blocked_queries, or add cores and memory.",
	}
	if s.Text != "" {
		p.Text += " The top consumer is " + s.Text + "."
	}
	return p
}
