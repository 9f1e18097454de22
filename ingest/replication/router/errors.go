package router

import (
	"errors"
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/cluster/placement"
)

var (
	// errUnreachable is returned for a node that Options.Reach does not know.
	errUnreachable = errors.New("the node can't be reached")
	// errUnknown is returned for a node that did not know the series of some samples. It counts as failed, since it lacks
	// them.
	errUnknown = errors.New("the node does not know a series of the frame")
)

// QuorumError says that too few replicas of a shard have acknowledged a write. The rest of it may be stored; samples may be
// written again.
type QuorumError struct {
	// Why is the state of the group of shards that decided.
	Why string
	// Failures are the nodes that have failed so far.
	Failures []Failure
	// Err is why waiting ended early; nil if a quorum was impossible.
	Err error

	routes *routes
	groups []uint16 // those without a quorum
}

// Failure is the error of a node.
type Failure struct {
	Node placement.NodeID
	Name string
	Err  error
}

// maxNamed is the maximum number of nodes in an error.
const maxNamed = 5

// Error returns the shards, and the errors of the nodes.
func (e *QuorumError) Error() string {
	var b strings.Builder
	b.WriteString("too few replicas acknowledged the write: ")
	b.WriteString(e.Why)
	if e.Err != nil {
		fmt.Fprintf(&b, "; %s", e.Err)
	}
	for i, f := range e.Failures {
		if i == maxNamed {
			fmt.Fprintf(&b, "; and %d more nodes", len(e.Failures)-i)
			break
		}
		fmt.Fprintf(&b, "; %s: %s", f.Name, f.Err)
	}
	return b.String()
}

// Unwrap returns all causes.
func (e *QuorumError) Unwrap() []error {
	var errs []error
	if e.Err != nil {
		errs = append(errs, e.Err)
	}
	for _, f := range e.Failures {
		errs = append(errs, f.Err)
	}
	return errs
}
