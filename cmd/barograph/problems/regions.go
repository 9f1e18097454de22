package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// regionDown is the condition of a node that gets no response from another region. Its Text is the name of that region.
const regionDown = "region-down"

// maxNamed is the number of nodes that a sentence names before it only counts them.
const maxNamed = 3

// regions adds one problem for each region that does not respond, however many nodes have noticed.
func (l *list) regions() {
	nodes, since := map[string][]string{}, map[string]time.Time{}
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		for _, s := range n.Conditions {
			if s.ID != regionDown || n.Health != "alive" {
				continue
			}
			nodes[s.Text] = append(nodes[s.Text], n.Name)
			if first, ok := since[s.Text]; !ok || s.Since.Before(first) {
				since[s.Text] = s.Since
			}
		}
	}
	for _, region := range slices.Sorted(maps.Keys(nodes)) {
		to := join(nodes[region], "and")
		if n := len(nodes[region]); n > maxNamed {
			to = fmt.Sprint(n, " nodes")
		}
		p := Problem{
			ID: regionDown, about: region, Since: since[region],
			Text: fmt.Sprintf("The region %s does not respond to %s. Global queries and rules read its second site if it has one; otherwise they fail or leave the region out.", region, to),
			Mend: "Check its nodes, the link to it, and its URLs and credentials under barograph.regions. The logs of the affected nodes show the error.",
		}
		if name, ok := strings.CutSuffix(region, " (copy)"); ok {
			p.Text = fmt.Sprintf("The second site of the region %s does not respond to %s. It cannot answer queries if the region fails.", name, to)
		}
		l.add(p)
	}
}

const (
	// A standby lags if it is more than maxLag behind its region, and more than maxLagIntervals times barograph.follow.every.
	maxLag          = 5 * time.Minute
	maxLagIntervals = 3
)

func lags(lag, interval time.Duration) bool { return lag > max(maxLag, maxLagIntervals*interval) }

// standby adds the problems of a site with barograph.follow.
func (l *list) standby() {
	c := l.Status.Standby
	if c == nil {
		return
	}
	l.primaryLosses(c)
	l.namedStandbys(c)
	if c.Active != nil {
		l.activeSite(c)
		return
	}

	l.sites(c)
	if !c.Promoted.IsZero() || l.Now.IsZero() {
		return
	}
	until, text := c.Until, fmt.Sprintf("This standby has no samples of the region %s newer than %s. Later ones are only on the primary.", c.Region, timeText(c.Until))
	if until.IsZero() {
		until, text = l.Started, fmt.Sprintf("This standby has not received any samples from the region %s.", c.Region)
	}
	if lags(l.Now.Sub(until), l.FollowInterval) {
		l.add(Problem{
			ID: standbyLags, Text: text,
			Mend: "Check the region's nodes, the link to them, and the URLs and credentials under barograph.follow. The log of the standby's Raft leader shows the error.",
		})
	}
}
