package fanout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/querier/plan"
)

// maxMissing is the most missing parts that an error names.
const maxMissing = 16

// MissingError lists the shards and times that no node could answer.
type MissingError struct {
	Missing []plan.Missing
	// Err is the cause if a node was asked.
	Err error
}

// Error names shards, times and reasons.
func (e *MissingError) Error() string {
	var texts []string
	for i, m := range e.Missing {
		if i == maxMissing {
			texts = append(texts, fmt.Sprintf("and %d more", len(e.Missing)-i))
			break
		}
		texts = append(texts, m.String())
	}
	return "missing " + strings.Join(texts, "; ")
}

// Unwrap returns the cause.
func (e *MissingError) Unwrap() error { return e.Err }

// partError adds the node and the shards of a part to an error.
type partError struct {
	part plan.Part
	err  error
}

func (e *partError) Error() string { return fmt.Sprintf("%s: %s", e.part, e.err) }

func (e *partError) Unwrap() error { return e.err }

// NamesNodes reports whether this package has added the names of nodes to an error's text.
func NamesNodes(err error) bool {
	return errors.As(err, new(*partError)) || errors.As(err, new(*nodeError)) || errors.As(err, new(*MissingError))
}
