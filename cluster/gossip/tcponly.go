package gossip

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// If UDP is blocked, probes still succeed over TCP. But a suspected node would never learn of the suspicion in time to refute it, so
// every hiccup would be a death. This node therefore exchanges states with such a suspect. The timeouts stay as they are.

const (
	// minTCPOnlyProbes in a row show that UDP does not work, and is not merely losing packets.
	minTCPOnlyProbes = 3
	maxSuspects      = 4
	// refuteTime is for the suspect to merge this node's state, which it does after it has sent its own.
	refuteTime = 30 * time.Millisecond
)

// observeLog learns the outcome of probes from a message of memberlist, which has no callback for them.
func (p *Pool) observeLog(message string) {
	if id, ok := nodeAfter(message, "Was able to connect to "); ok && !p.IsDelayed() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.tcpOnly[id]++
	} else if id, ok := nodeAfter(message, "Suspect "); ok {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.mu.tcpOnly[id] == 0 {
			return
		}
		select {
		case p.suspects <- p.mu.members[id]:
		default:
		}
	}
}

func nodeAfter(message, prefix string) (placement.NodeID, bool) {
	rest, ok := strings.CutPrefix(message, prefix)
	if !ok {
		return placement.NodeID{}, false
	}
	name, _, _ := strings.Cut(rest, " ")
	id, err := placement.ParseNodeID(name)
	return id, err == nil
}

// withoutUDP returns the living members that answer only over TCP, sorted by ID.
func (p *Pool) withoutUDP() (members []Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, probes := range p.mu.tcpOnly {
		if m, ok := p.mu.members[id]; ok && m.State == Alive && probes >= minTCPOnlyProbes {
			members = append(members, m)
		}
	}
	slices.SortFunc(members, func(a, b Member) int { return a.ID.Compare(b.ID) })
	return members
}

// letSuspectsRefute tells each suspect of the suspicion, fetches its refutation, and passes that on, until ctx ends.
func (p *Pool) letSuspectsRefute(ctx context.Context, list *memberlist.Memberlist) {
	exchange := func(with Member) bool {
		_, err := list.Join([]string{with.GossipAddr})
		return err == nil
	}
	for {
		select {
		case <-ctx.Done():
			return
		case suspect := <-p.suspects:
			if !exchange(suspect) || !backoff.Sleep(ctx, refuteTime) || !exchange(suspect) {
				continue
			}
		}

		others := p.withoutUDP()
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		var passing sync.WaitGroup
		for _, m := range others[:min(len(others), relayTo)] {
			passing.Go(func() { exchange(m) })
		}
		passing.Wait()
	}
}
