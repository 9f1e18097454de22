package eval

import (
	"errors"
	"fmt"
)

// Errors of Run.
var (
	// ErrFallback says that only the engine can evaluate these series.
	ErrFallback = errors.New("not for columns")
	// ErrNeedsSamples is an ErrFallback that another run with Params.NoSummaries avoids.
	ErrNeedsSamples = fmt.Errorf("%w: a sum of summaries would be inexact", ErrFallback)
	// ErrTooManySamples says that the expression has more values than allowed.
	ErrTooManySamples = errors.New("too many samples")
)
