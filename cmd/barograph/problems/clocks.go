package problems

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster"
)

// clocksDiffer is the largest difference between clocks that is not reported where no majority tells which clock is right.
const clocksDiffer = time.Second

const setClock = "timedatectl set-ntp true"

// clockJumped is the condition of a forward jump that no other node has confirmed. Count: the minutes until it is believed.
const clockJumped = "clock-jumped"

func describeClockJumped(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("The clock of %s has jumped ahead by more than an hour. In %s, the node begins to delete and downsample samples by the new date.",
			n.Name, model.Duration(time.Duration(s.Count)*time.Minute)),
		Mend:    "If the date is right, as after the machine was suspended, do nothing. Otherwise run this on the node's machine:",
		Command: setClock,
	}
}

// clocks adds nodes with a wrong clock, or clocks that differ.
func (l *list) clocks() {
	var right, wrong []*cluster.NodeStatus
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		switch {
		case n.Clock == nil || n.Health != "alive":
		case n.Clock.Wrong:
			wrong = append(wrong, n)
		default:
			right = append(right, n)
		}
	}
	slices.SortFunc(right, func(a, b *cluster.NodeStatus) int { return int(clock(a) - clock(b)) })
	if len(right) == 0 {
		return
	}
	for _, n := range wrong {
		l.add(Problem{
			ID: "clock-wrong", Node: n.Name,
			Text:    fmt.Sprintf("The clock of %s is %s the clocks of most nodes. The node does not evaluate rules until this is fixed.", n.Name, apart(clock(n)-clock(right[len(right)/2]))),
			Mend:    "Synchronize its clock with NTP. Run this on the node's machine:",
			Command: setClock,
		})
	}
	first, last := right[0], right[len(right)-1]
	if by := clock(last) - clock(first); len(wrong) == 0 && by > clocksDiffer {
		l.add(Problem{
			ID: "clocks-differ",
			Text: fmt.Sprintf("The clock of %s is %s the clock of %s, and too few nodes agree to tell which is right. Writes get 503 if one of the two considers their samples too new or too old.",
				last.Name, apart(by), first.Name),
			Mend:    "Synchronize both clocks with NTP. Run this on each machine:",
			Command: setClock,
		})
	}
}

// clock is the time by which the clock of a node is ahead of this node's clock.
func clock(n *cluster.NodeStatus) time.Duration {
	return time.Duration(n.Clock.Offset * float64(time.Second))
}

// apart formats the difference between two clocks.
func apart(d time.Duration) string {
	way := "ahead of"
	if d < 0 {
		d, way = -d, "behind"
	}
	if d > time.Minute {
		return d.Round(time.Second).String() + " " + way
	}
	return d.Round(100*time.Millisecond).String() + " " + way
}
