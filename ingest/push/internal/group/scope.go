package group

import (
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// ErrForeignSeries names no series, since the user may not see them.
var ErrForeignSeries = &ingest.Error{Reason: ingest.OutOfScope, Err: errors.New("the group has series that the user may not change")}

// Scope returns the scope of the user who pushed last.
func (g *Group) Scope() *scope.Scope { return g.scope }

// Within reports whether all series of a loaded group are in a scope, both as they were pushed and as they are stored.
func (g *Group) Within(s *scope.Scope) bool {
	if s == nil || s.Key() == g.scope.Key() {
		return true
	}
	return !slices.ContainsFunc(g.allMembers(), func(m *member) bool {
		return !contains(s, m.series.Labels()) || !contains(s, m.pushed.Labels())
	})
}

// Enter gives a loaded group the scope of the user who is about to push to it.
func (g *Group) Enter(s *scope.Scope) error {
	if s.Key() == g.scope.Key() {
		return nil
	}
	if !g.Within(s) {
		return ErrForeignSeries
	}

	// The shapes were checked against another scope.
	g.open()
	g.forgetShapes(func(*shape) bool { return true })
	g.scope, g.reader, g.unsaved = s, nil, g.unsaved || len(g.members) > 0
	return nil
}

func contains(s *scope.Scope, ls series.Labels) bool {
	return s.Contains(func(name string) string { return string(ls.Get(name)) })
}

// outOfScope returns the error for a series that violates a scope.
func outOfScope(ls fmt.Stringer, violation error) error {
	return &ingest.Error{Reason: ingest.OutOfScope, Err: fmt.Errorf("%s: %w", ingest.Clip(ls.String()), violation)}
}
