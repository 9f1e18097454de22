package arrival

// QuorumGap is the last period in which some shards had too few working replicas for a write. Unlike failing writes, it does not
// depend on load, on limits, or on the node at which requests arrive. It is zero for a standalone node.
type QuorumGap struct {
	// From is 0 if the gap has lasted since the start of the process. To is the present while it is Ongoing.
	From    int64 `json:"from,omitempty"`
	To      int64 `json:"to,omitempty"`
	Ongoing bool  `json:"ongoing,omitempty"`
}

// intersect returns the time on which two nodes agree, which may end before it begins. So a node that was merely cut off from the
// others reports nothing.
func (g QuorumGap) intersect(o QuorumGap) QuorumGap {
	return QuorumGap{From: max(g.From, o.From), To: min(g.To, o.To), Ongoing: g.Ongoing && o.Ongoing}
}

// ObserveQuorum records whether all shards have a write quorum, as far as this node knows. It must be called every second.
func (l *Log) ObserveQuorum(now int64, writable bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now < max(l.writable, l.gap.To)-trouble.Milliseconds() { // The clock was set back.
		l.writable = 0
	}

	// A moment without a quorum must not replace the record of a longer time.
	if now-l.writable > trouble.Milliseconds() {
		l.gap = QuorumGap{From: l.writable, To: now, Ongoing: !writable}
	}
	if writable {
		l.writable = now
	}
}
