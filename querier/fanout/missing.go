package fanout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/barograph-db/barograph/querier/plan"
)

// maxMissing is the most missing parts that a warning or an error names.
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

// Missing collects what an incomplete answer lacks. It may be used concurrently.
type Missing struct {
	mu struct {
		sync.Mutex
		seen map[string]bool
		all  []error
	}
}

type missingKey struct{}

// Allow returns a context with which answers may be incomplete, and a Missing that collects what they lack.
func Allow(ctx context.Context) (context.Context, *Missing) {
	m := newMissing()
	return context.WithValue(ctx, missingKey{}, m), m
}

func newMissing() *Missing {
	m := &Missing{}
	m.mu.seen = map[string]bool{}
	return m
}

type lossesKey struct{}

// WatchLosses returns a context and a Missing that collects the samples that no replica has: those that are lost, and those that
// have yet to be copied from another site. They never fail a request.
func WatchLosses(ctx context.Context) (context.Context, *Missing) {
	if m := lossesOf(ctx); m != nil {
		return ctx, m
	}
	m := newMissing()
	return context.WithValue(ctx, lossesKey{}, m), m
}

func lossesOf(ctx context.Context) *Missing {
	m, _ := ctx.Value(lossesKey{}).(*Missing)
	return m
}

func noteLosses(ctx context.Context, missing []plan.Missing) {
	for _, m := range missing {
		if m.Permanent {
			lossesOf(ctx).accept(&MissingError{Missing: []plan.Missing{m}})
		}
	}
}

// Warnings say which shards and times are missing, each once.
func (m *Missing) Warnings() []error {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.all
}

// Incomplete reports whether an answer with this context was incomplete.
func Incomplete(ctx context.Context) bool {
	return len(missingOf(ctx).Warnings()) > 0 || len(lossesOf(ctx).Warnings()) > 0
}

// accept records an error and returns true if partial answers are allowed and the error only says that something is
// missing.
func (m *Missing) accept(err error) bool {
	var missing *MissingError
	if m == nil || !errors.As(err, &missing) {
		return false
	}
	m.add(errors.New("the answer is not complete: " + err.Error()))
	return true
}

// add records a warning, unless it is a duplicate or there are too many.
func (m *Missing) add(warning error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if text := warning.Error(); !m.mu.seen[text] && len(m.mu.all) < maxMissing {
		m.mu.seen[text] = true
		m.mu.all = append(m.mu.all, warning)
	}
}

func missingOf(ctx context.Context) *Missing {
	m, _ := ctx.Value(missingKey{}).(*Missing)
	return m
}
