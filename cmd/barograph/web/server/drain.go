package server

import (
	"sync"
	"time"
)

// minDrain is the time that a stage of a stop gets even if earlier ones have used up the timeout, so that responses that are
// nearly complete still reach their clients.
const minDrain = 500 * time.Millisecond

// Drain is the deadline that all stages of one stop share, so that a stalled request uses up the timeout only once. It is safe
// for concurrent use.
type Drain struct {
	timeout  time.Duration
	deadline func() time.Time
}

// NewDrain returns a Drain whose timeout begins with the first call of Remaining.
func NewDrain(timeout time.Duration) *Drain {
	return &Drain{timeout: timeout, deadline: sync.OnceValue(func() time.Time { return time.Now().Add(timeout) })}
}

// Remaining returns how long a stage that begins now may wait for requests.
func (d *Drain) Remaining() time.Duration {
	return max(time.Until(d.deadline()), min(minDrain, d.timeout))
}
