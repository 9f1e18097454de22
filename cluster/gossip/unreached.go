package gossip

import (
	"cmp"
	"slices"
	"strings"
)

// Unreached is an address that did not answer.
type Unreached struct {
	Address string // HOST:PORT, or a name that can't be resolved
	Reason  string
}

// Unreached returns the addresses that did not answer in the last round of joining, sorted.
func (p *Pool) Unreached() []Unreached {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.mu.unreached)
}

// noteUnreached remembers that an address did not answer in this round.
func (p *Pool) noteUnreached(address string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.trying = append(p.mu.trying, Unreached{address, lastReason(err)})
}

// endRound ends a round: its addresses are those that Unreached returns.
func (p *Pool) endRound() {
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.SortFunc(p.mu.trying, func(a, b Unreached) int { return cmp.Compare(a.Address, b.Address) })
	p.mu.unreached, p.mu.trying = p.mu.trying, nil
}

// lastReason returns the last part of an error that memberlist has wrapped several times: the error of the network, or
// that something else listens at that port.
func lastReason(err error) string {
	text := strings.TrimSpace(err.Error())
	if words, ok := mismatch(text); ok {
		return words
	}
	if strings.Contains(text, "msgType") {
		return "it speaks another protocol"
	}
	if _, cause, found := strings.CutLast(text, ": "); found {
		text = cause
	}
	return strings.TrimSpace(text)
}
