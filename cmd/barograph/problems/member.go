package problems

import (
	"time"

	"github.com/barograph-db/barograph/querier/plan"
)

// hintBytes returns the number of bytes buffered for each unavailable node, by name, and the limit for each.
func (m *Member) hintBytes() (bytes map[string]int64, limit int64) {
	bytes = map[string]int64{}
	if p := m.Cluster.Placement(); p != nil {
		for _, id := range m.Outbox.Waiting() {
			if n, ok := p.Node(id); ok {
				bytes[n.Name] = m.Outbox.Bytes(id)
			}
		}
	}
	return bytes, m.MaxHintBytes
}

// Silent returns the nodes that are alive in gossip, but do not answer this node.
func (m *Member) Silent() (ids []string) {
	if p := m.Cluster.Placement(); p != nil {
		for i := range p.Nodes {
			if id := p.Nodes[i].ID; m.Cluster.Alive(id) && m.Gaps.Silent(id) {
				ids = append(ids, id.String())
			}
		}
	}
	return ids
}

// dialErrors returns why this node last failed to connect to others, by their IDs.
func (m *Member) dialErrors() map[string]string {
	errs := map[string]string{}
	if p := m.Cluster.Placement(); p != nil {
		for i := range p.Nodes {
			if err := m.Cluster.LastDialError(p.Nodes[i].ID); err != "" {
				errs[p.Nodes[i].ID.String()] = err
			}
		}
	}
	return errs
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
