package leaf

import (
	"errors"
	"strings"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// ErrUnchanging is returned by a store that does not track changes.
var ErrUnchanging = errors.New("the store does not track changes")

// Failure is an error that a node returned in place of an answer.
type Failure struct {
	// Kind is a kind of error of package querier.
	Kind uint8
	// Elsewhere says that another replica may answer the same question.
	Elsewhere bool
	// Fallback says that the node can't compute the expression, but can return its series.
	Fallback bool
	// Stale says that the node has no complete replica of the shards, by the placement that it knows. Epoch is that
	// placement's.
	Stale bool
	Epoch uint64
	// Lacks is a gap that the plan did not know of; nil is none.
	Lacks *Lack
	Text  string
}

// Lack is a gap: a time for which a node may lack acknowledged samples.
type Lack struct {
	Mint, Maxt int64 // inclusive, in milliseconds
	// Forgot says that the node acknowledged some of them itself, and lost them.
	Forgot bool
	// Unconfirmed says that the gap is of the kind placement.Unconfirmed.
	Unconfirmed bool
}

// Error returns the node's text.
func (f *Failure) Error() string { return f.Text }

// Is reports whether the failure is an eval.ErrFallback or a panics.Err.
func (f *Failure) Is(target error) bool {
	if target == panics.Err {
		const internal = 0 // Errors of other kinds may quote the query.
		return f.Kind == internal && strings.Contains(f.Text, panics.ID)
	}
	return f.Fallback && target == eval.ErrFallback
}
