package access

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// FileEnd says where a configuration file ends, and thus what it can have lost if it was truncated.
type FileEnd struct {
	// User is the name of the user in whose entry the file ends, if there is one.
	User string
	// MidLine is set if the last line has no line break, so that its value may be truncated too.
	MidLine bool
}

// CheckEnd returns an error if the file ends in the entry of a user without a scope, while others have one. That user may have
// lost its scope with the end of the file. s may be nil.
func (s *Settings) CheckEnd(end FileEnd) error {
	users := s.restrictions()
	endsWithoutScope := slices.ContainsFunc(users, func(u restriction) bool {
		return u.name == end.User && *u.scope == nil && *u.tenants == nil
	})
	othersHaveScopes := slices.ContainsFunc(users, func(u restriction) bool {
		return *u.scope != nil && !(*u.scope).isAll() || *u.tenants != nil
	})
	if s.Disabled() || end.User == "" || !endsWithoutScope || !othersHaveScopes {
		return nil
	}
	return fmt.Errorf("barograph.access: the file ends in the entry of user %q, who has no scope, unlike others, so it may be cut off; "+
		"if this user may see all series, add `scope: all` to the entry, or end the file with the line `# end`", end.User)
}

// cutsScope reports whether a user's scope is the recorded one with some labels, its selector or the end of a value left out.
func (e FileEnd) cutsScope(u restriction, r recordedScope) bool {
	scope := *u.scope
	switch {
	case u.name != e.User, scope == nil, reflect.DeepEqual(scope, r.scope()):
		return false
	case len(scope.Labels) == 0 && scope.Match == nil: // It is the word all, or invalid.
		return false
	case *u.tenants != nil && r.Tenants == nil: // Tenants that take the place of a label are a new restriction.
		return false
	}

	for name, value := range scope.Labels {
		recorded, ok := r.Labels[name]
		if !ok || !e.couldLeave(value, recorded) {
			return false
		}
	}

	// A selector may have several lines, so it can also be cut at the end of one.
	return scope.Match == nil || r.Match != nil && strings.HasPrefix(*r.Match, strings.TrimSpace(*scope.Match))
}

// cutsTenant reports whether a user's last tenant is the beginning of the recorded one, and so names another tenant. A list that
// is merely shorter allows less, and applies as written.
func (e FileEnd) cutsTenant(u restriction, r recordedScope) bool {
	tenants := *u.tenants
	last := len(tenants) - 1
	if u.name != e.User || last < 0 || last >= len(r.Tenants) || slices.Contains(r.Tenants, tenants[last]) {
		return false
	}
	sameScope := *u.scope == nil || reflect.DeepEqual(*u.scope, r.scope())
	return sameScope && slices.Equal(tenants[:last], r.Tenants[:last]) && e.couldLeave(tenants[last], r.Tenants[last])
}

// couldLeave reports whether truncating the file could have left this much of a recorded value.
func (e FileEnd) couldLeave(value, recorded string) bool {
	const halfCharacter = "\uFFFD" // in a file with the encoding UTF-16
	return value == recorded || e.MidLine && strings.HasPrefix(recorded, strings.TrimSuffix(value, halfCharacter))
}
