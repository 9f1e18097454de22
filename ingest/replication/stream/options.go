package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Labels returns the label bytes for a reference of the sender; nil if the reference is not known any more. The result is
// read-only, and is not kept after a frame was encoded.
type Labels func(series.Ref) series.Labels

// OutConn is a Conn opened by this end.
type OutConn interface {
	Conn
	// Close breaks the stream, and calls in progress fail. It may be called more than once.
	Close()
}

// Open opens a stream to the peer. ctx is for the whole life of the stream.
type Open func(ctx context.Context) (OutConn, error)

// maxRefs is the maximum of MaxRefs: beyond it values are encoded without state.
const maxRefs = 1 << 28

// Options of Senders. Only Labels is required.
type Options struct {
	// Labels returns the labels of a reference. It must be safe for concurrent use.
	Labels Labels
	// Beats is shared with the node's Receiver; the default is for tests without heartbeats.
	Beats *Beats
	// MaxRefs is the limit for indexes of references; by default the maximum. The peer may have a lower one.
	MaxRefs int
	// MaxFrames and MaxBytes limit what is pending at a peer; default 4096 frames and 64 MiB. If nothing is pending, a frame
	// of any size is accepted.
	MaxFrames, MaxBytes int
	// Timeout is how long a frame may be pending; default 10 s. It may take a second longer, or OpenTimeout longer while a
	// stream is being opened.
	Timeout time.Duration
	// OpenTimeout is the timeout for opening a stream, up to the peer's first message; default 3 s.
	OpenTimeout time.Duration
	// Logger logs when streams are opened and break; nil discards logs.
	Logger *slog.Logger
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	ensureBeats(&o.Beats)
	o.MaxRefs = cmp.Or(o.MaxRefs, maxRefs)
	o.MaxFrames = cmp.Or(o.MaxFrames, 4096)
	o.MaxBytes = cmp.Or(o.MaxBytes, 64<<20)
	o.Timeout = cmp.Or(o.Timeout, 10*time.Second)
	o.OpenTimeout = cmp.Or(o.OpenTimeout, 3*time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Labels == nil:
		return errors.New("the function that returns labels is missing")
	case o.MaxRefs < 0 || o.MaxRefs > maxRefs:
		return fmt.Errorf("max refs %d is not between 1 and %d", o.MaxRefs, maxRefs)
	case o.MaxFrames < 0:
		return fmt.Errorf("max frames %d is negative", o.MaxFrames)
	case o.MaxBytes < 0:
		return fmt.Errorf("max bytes %d is negative", o.MaxBytes)
	case o.Timeout < 0:
		return fmt.Errorf("timeout %s is negative", o.Timeout)
	case o.OpenTimeout < 0:
		return fmt.Errorf("open timeout %s is negative", o.OpenTimeout)
	}
	return nil
}

// ReceiverOptions are the options of a Receiver. The zero value works.
type ReceiverOptions struct {
	// MaxRefs is the limit for indexes of references in each stream; by default the maximum. Memory follows the
	// indexes that are used.
	MaxRefs int
	// MaxStreams is the maximum number of streams from each peer; default 16: one or two in use, and some broken ones that
	// were not detected yet.
	MaxStreams int
	// InFlightBytes limits the frames of a stream that are being appended; default 32 MiB. Each counts for at least 1/64 of
	// it, which also limits their number. Beyond it nothing is read from the stream.
	InFlightBytes int
	// Beats is shared with the node's Senders; the default is for tests without heartbeats.
	Beats *Beats
	// Stale reports whether writes with the placement of an epoch must be rejected; nil accepts all. Once it has returned
	// true for an epoch, no write with it is acknowledged.
	Stale func(epoch uint64) bool
	// Code returns the code for an error of the store; nil means Unavailable for all.
	Code func(error) Code
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *ReceiverOptions) EnsureDefaults() {
	o.MaxRefs = cmp.Or(o.MaxRefs, maxRefs)
	o.MaxStreams = cmp.Or(o.MaxStreams, 16)
	o.InFlightBytes = cmp.Or(o.InFlightBytes, 32<<20)
	ensureBeats(&o.Beats)
	if o.Stale == nil {
		o.Stale = func(uint64) bool { return false }
	}
	if o.Code == nil {
		o.Code = func(error) Code { return Unavailable }
	}
}

// Validate returns an error for invalid options.
func (o *ReceiverOptions) Validate() error {
	switch {
	case o.MaxRefs < 0 || o.MaxRefs > maxRefs:
		return fmt.Errorf("max refs %d is not between 1 and %d", o.MaxRefs, maxRefs)
	case o.MaxStreams < 0:
		return fmt.Errorf("max streams %d is negative", o.MaxStreams)
	case o.InFlightBytes < 0:
		return fmt.Errorf("in-flight bytes %d is negative", o.InFlightBytes)
	}
	return nil
}

func ensureBeats(b **Beats) {
	if *b == nil {
		*b = NewBeats(func() uint64 { return 0 }, func(placement.NodeID) bool { return false })
	}
}
