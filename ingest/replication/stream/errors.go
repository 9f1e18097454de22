package stream

import (
	"errors"
	"fmt"
)

var (
	// ErrDown rejects or fails a frame because the peer can't be reached.
	ErrDown = errors.New("peer can't be reached")
	// ErrFull rejects a frame because too many are pending at this peer.
	ErrFull = errors.New("too many frames are pending at the peer")
	// ErrSlow is the outcome of a frame that was not sent because others have been pending for too long.
	ErrSlow = errors.New("peer is slow to answer")
	// ErrTimeout fails a frame that the peer did not answer in time. It may have been stored.
	ErrTimeout = errors.New("peer timed out")
	// ErrTooLarge fails a frame with a part that is too large for a message, or an index that is too large for the stream.
	ErrTooLarge = errors.New("frame is too large for a stream")
	// ErrTries fails a frame that was sent several times without success.
	ErrTries = errors.New("frame failed after all retries")
	// ErrClosed rejects or fails a frame because the sender is closed.
	ErrClosed = errors.New("sender is closed")

	errMessage  = errors.New("message is corrupt")
	errProtocol = errors.New("peer violates the protocol")
)

// Code is the reason why a receiver rejected a whole frame. The frame may be sent again later.
type Code uint8

// The codes.
const (
	Unavailable Code = iota + 1 // the store can't accept it
	Full                        // the disk is full
	Closing                     // the peer is shutting down
	Stale                       // the writer's placement is too old
	numCodes
)

// String returns the code as text.
func (c Code) String() string {
	switch c {
	case Unavailable:
		return "unavailable"
	case Full:
		return "full"
	case Closing:
		return "closing"
	case Stale:
		return "stale"
	}
	return fmt.Sprintf("code(%d)", uint8(c))
}

// RefusedError fails a frame that the peer has rejected.
type RefusedError struct {
	Code Code
	Text string
}

// Error returns the peer's error.
func (e *RefusedError) Error() string { return fmt.Sprintf("peer refused (%s): %s", e.Code, e.Text) }

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMessage, fmt.Sprintf(format, args...))
}

func protocolf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errProtocol, fmt.Sprintf(format, args...))
}
