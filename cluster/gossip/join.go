package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Limits for joining.
const (
	maxJoin       = 64               // Configured addresses.
	maxResolved   = 256              // Resolved addresses.
	triesAlone    = 16               // Addresses that a node tries in a round while it knows no other living one.
	triesTogether = 3                // The same when it knows others.
	joinTogether  = 15 * time.Second // Between rounds when it knows others; the longest pause otherwise.
	joinAlone     = time.Second      // Between the first rounds otherwise.
	afterRival    = 500 * time.Millisecond
	lookupTimeout = 5 * time.Second
)

// keepJoining exchanges states with addresses at which no living member is known, first to join, and later so that a
// cluster that was split merges again. memberlist alone would forget dead members.
func (p *Pool) keepJoining(ctx context.Context, list *memberlist.Memberlist) error {
	for failures := 0; ; {
		rivals := p.heardRivals()
		if err := p.judge(list, rivals); err != nil {
			return err
		}
		s := p.situation(ctx, len(rivals) > 0)
		p.noteSeeds(&s)
		targets := s.targets(rand.Shuffle)
		if p.join(ctx, list, targets) {
			failures = 0
		} else {
			failures++
		}
		p.endRound()
		p.forgetGone(time.Now())
		if !p.wait(ctx, pause(s.alone() && len(targets) > 0, failures, rand.Float64())) {
			return nil
		}
	}
}

// pause returns how long to wait before the next round. a is random, from 0 to 1, and keeps the nodes from acting at
// the same time.
func pause(alone bool, failures int, a float64) time.Duration {
	d := joinTogether
	if alone {
		d = backoff.Policy{Initial: joinAlone, Max: joinTogether}.Delay(failures)
	}
	return time.Duration(float64(d) * (0.8 + 0.4*a))
}

// wait waits for d, or less if another address of this node is reported. It returns false if ctx is done.
func (p *Pool) wait(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-p.rivals:
		return backoff.Sleep(ctx, afterRival)
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// situation is the input for the choice of targets.
type situation struct {
	self    netip.AddrPort
	seeds   []netip.AddrPort
	members []Member
	rivals  bool // Others know this node at another address, so it has not joined.
	left    bool
}

func (p *Pool) situation(ctx context.Context, rivals bool) situation {
	s := situation{self: p.self(), rivals: rivals, members: p.Members(), left: p.isLeaving()}
	if !s.left {
		s.seeds = p.resolve(ctx)
	}
	return s
}

// alone reports whether no other member is alive.
func (s *situation) alone() bool {
	return !slices.ContainsFunc(s.members, func(m Member) bool {
		return m.State == Alive && m.GossipAddr != s.self.String()
	})
}

// targets returns the addresses to try: seeds and dead members at whose address no living member is known, and some
// living ones if they know this node at another address.
func (s *situation) targets(shuffle func(n int, swap func(i, j int))) []netip.AddrPort {
	if s.left {
		return nil
	}
	living, missing := []netip.AddrPort{}, slices.Clone(s.seeds)
	for _, m := range s.members {
		addr, err := netip.ParseAddrPort(m.GossipAddr)
		switch {
		case err != nil:
		case m.State == Alive:
			living = append(living, addr)
		case m.State == Dead:
			missing = append(missing, addr)
		}
	}
	slices.SortFunc(missing, netip.AddrPort.Compare)
	missing = slices.DeleteFunc(slices.Compact(missing), func(a netip.AddrPort) bool {
		return a == s.self || slices.Contains(living, a)
	})
	living = slices.DeleteFunc(living, func(a netip.AddrPort) bool { return a == s.self })
	limit := triesAlone
	if len(living) > 0 {
		limit = triesTogether
	}
	pick := func(list []netip.AddrPort) []netip.AddrPort {
		shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		return list[:min(len(list), limit)]
	}
	targets := pick(missing)
	if s.rivals {
		targets = append(targets, pick(living)...)
	}
	return targets
}

// resolve resolves all addresses to join.
func (p *Pool) resolve(ctx context.Context) []netip.AddrPort {
	var found []netip.AddrPort
	for _, s := range p.seeds {
		if ip, err := netip.ParseAddr(s.host); err == nil {
			found = append(found, netip.AddrPortFrom(ip.Unmap(), s.port))
			continue
		}
		lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
		ips, err := p.opts.Resolve(lookup, s.host)
		cancel()
		if err != nil && ctx.Err() == nil {
			p.metrics.unresolved.Inc()
			p.noteUnreached(s.host, err)
			p.log.Warn("Could not resolve a join address; retrying", "name", s.host, "err", err)
		}
		for _, ip := range ips {
			found = append(found, netip.AddrPortFrom(ip.Unmap(), s.port))
		}
	}
	return found[:min(len(found), maxResolved)]
}

// join exchanges states with the targets, a few at a time, and reports whether one of them has answered.
func (p *Pool) join(ctx context.Context, list *memberlist.Memberlist, targets []netip.AddrPort) bool {
	var done atomic.Bool
	var g errgroup.Group
	g.SetLimit(4)
	for _, addr := range targets {
		g.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			err := p.transport.joining(addr.String(), func() error {
				_, err := list.Join([]string{addr.String()})
				return err
			})
			if err != nil {
				p.metrics.joins[0].Inc()
				p.noteUnreached(addr.String(), err)
				if words, ok := mismatch(err.Error()); ok {
					p.metrics.keyMismatches.Inc()
					p.log.Warn("Could not gossip with a join address; retrying", "address", addr, "reason", words)
				} else {
					p.log.Debug("Could not reach a join address; retrying", "address", addr, "err", err)
				}
				return nil
			}
			p.metrics.joins[1].Inc()
			done.Store(true)
			return nil
		})
	}
	_ = g.Wait() // No function fails.
	return done.Load()
}
