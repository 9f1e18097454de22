package share

import (
	"context"
	"sync"
	"time"
)

const (
	pauseCheckInterval = 500 * time.Millisecond
	// minPause is about the shortest time in which gossip declares a node dead.
	minPause = 1500 * time.Millisecond
)

// Pauses detects that the process has not run for a while, as when its machine is suspended or migrated. The zero value
// is ready, and safe for concurrent use.
type Pauses struct {
	mu struct {
		sync.Mutex
		checked time.Time // zero unless Run is running
		resumed time.Time
	}
}

// Run watches for pauses until ctx ends.
func (p *Pauses) Run(ctx context.Context) {
	defer p.check(time.Time{})
	tick := time.NewTicker(pauseCheckInterval)
	defer tick.Stop()
	for {
		p.check(time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (p *Pauses) check(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.overdueLocked(now) {
		p.mu.resumed = now
	}
	p.mu.checked = now
}

// overdueLocked also compares the wall clock, since the monotonic clock may stop while a machine is suspended.
func (p *Pauses) overdueLocked(now time.Time) bool {
	last := p.mu.checked
	return !last.IsZero() && max(now.Sub(last), now.Round(0).Sub(last)) >= minPause
}

// Within reports whether a pause ended less than d before now, even if Run has not noticed it yet.
func (p *Pauses) Within(d time.Duration, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.overdueLocked(now) || !p.mu.resumed.IsZero() && now.Sub(p.mu.resumed) < d
}
