package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/series"
)

const sendersCollide = "senders-collide" // Text: an example

// WatchCollisions adds the problem of series with several senders. The function is storage.DB.Colliding.
func (m *Monitor) WatchCollisions(example func() (series.Labels, bool)) { m.colliding.Store(&example) }

func (m *Monitor) collisionConditions() []Condition {
	example := m.colliding.Load()
	if example == nil || m.Phase() != Serving {
		return nil
	}
	ls, ok := (*example)()
	if !ok {
		return nil
	}
	return []Condition{{ID: sendersCollide, Text: fmt.Sprintf("%.*s", 2*maxSeriesText, ls)}}
}

func describeSendersCollide(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("Several senders seem to write the same series, so their samples are mixed, and rates are wrong. An example on %s is %s.", n.Name, s.Text),
		Mend: "Give each sender its own external_labels, or have barograph.ha deduplicate them if they are an HA pair. A recording rule or a scrape job of this cluster counts as a sender.",
	}
}
