package admission

import "time"

// A pacer admits paceGain windows in the time that a write takes, and may be early by paceSlack.
const paceGain, paceSlack = 1.1, 30 * time.Millisecond

// pacer spreads the admissions from the queue over time. Writes that wait for a slow disk all end with its sync. If their
// successors all began at that moment, the stores would be congested and idle in turns.
type pacer struct {
	latency float64 // of a write, in ns; a moving average over one window
	next    time.Time
}

// observe records the latency of a write.
func (p *pacer) observe(took time.Duration, samples, window int) {
	p.latency += (float64(took) - p.latency) * min(float64(samples)/float64(window), 1)
}

// delay returns how long the next write has to wait.
func (p *pacer) delay(now time.Time) time.Duration {
	if p.next.Before(now) {
		p.next = now
	}
	return p.next.Sub(now) - paceSlack
}

// admit records that a write has begun.
func (p *pacer) admit(samples, window int) {
	p.next = p.next.Add(time.Duration(p.latency * min(float64(samples)/float64(window), 1) / paceGain))
}
