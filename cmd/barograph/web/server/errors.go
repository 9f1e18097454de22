package server

// Cause is why a request was not received.
type Cause uint8

// The causes.
const (
	Incomplete Cause = iota // The connection broke, or the body is malformed.
	TooLarge
	TooSlow
	NoMemory
)

// Refusal is the error for a request that was not received. Its text names the limit, if one is the cause.
type Refusal struct {
	Cause Cause
	Text  string
}

// Error returns the text.
func (r *Refusal) Error() string { return r.Text }

var errReleased = &Refusal{Incomplete, "the connection is closed"}
