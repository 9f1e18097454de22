package wallclock

import "time"

// Probation is how long a clock must keep to a new date before that date is believed.
const Probation = 24 * time.Hour

// Bound derives a time that has certainly been reached from a clock that may be ahead. Times are in Unix milliseconds.
//
// Reached and Claimed advance with the monotonic clock, and never pass the wall clock. After Probation, Claimed counts as reached,
// and the wall clock makes a new claim. So Reached catches up within two days of any jump, and a clock that is ahead for less
// than a day has no effect.
type Bound struct {
	Reached int64         `json:"reached"`
	Claimed int64         `json:"claimed"`
	Age     time.Duration `json:"age"` // of the claim
}

// IsZero reports whether nothing has been claimed.
func (b Bound) IsZero() bool { return b == Bound{} }

// Advance returns the bound after some time has elapsed on the monotonic clock. now is the time of the wall clock.
func (b Bound) Advance(now int64, elapsed time.Duration) Bound {
	b.Reached = min(now, b.Reached+elapsed.Milliseconds())
	b.Claimed = min(now, b.Claimed+elapsed.Milliseconds())
	b.Age += elapsed

	if b.Age >= Probation {
		return Bound{Reached: b.Claimed, Claimed: now}
	}
	return b
}
