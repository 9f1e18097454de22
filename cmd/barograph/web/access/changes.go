package access

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
)

// accounts returns all accounts by name. Without access control, everybody is an anonymous administrator.
func (u *Users) accounts() map[string]*account {
	if u == nil {
		return map[string]*account{Anonymous: {roles: allRoles}}
	}
	all := maps.Clone(u.byName)
	if u.anonymous != nil {
		all[Anonymous] = u.anonymous
	}
	return all
}

// rights returns a text that is equal for accounts that may do the same. a may be nil.
func (a *account) rights() string {
	if a == nil {
		return ""
	}
	return fmt.Sprint(a.roles, a.limits, a.pushPortOnly, a.reach.Key())
}

// ChangedRights returns the sorted names of the users who were added or removed, or whose roles, scope, tenants or limits
// differ. Either argument may be nil.
func ChangedRights(before, after *Users) (names []string) {
	b, a := before.accounts(), after.accounts()
	for _, name := range slices.Concat(slices.Collect(maps.Keys(b)), slices.Collect(maps.Keys(a))) {
		if b[name].rights() != a[name].rights() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ChangedScopes returns the sorted names of the remaining users whose scope or tenants differ.
func ChangedScopes(before, after *Users) []string {
	b, a := before.accounts(), after.accounts()
	return slices.DeleteFunc(ChangedRights(before, after), func(name string) bool {
		return b[name] == nil || a[name] == nil || b[name].reach.Key() == a[name].reach.Key()
	})
}

// LostMatchers reports whether the scope of a user whom both have has fewer matchers afterwards.
func LostMatchers(before, after *Users, name string) bool {
	return len(after.accounts()[name].reach.Matchers()) < len(before.accounts()[name].reach.Matchers())
}

// KeepsMatchers reports whether the scope of a user whom both have still restricts each label that it did before.
func KeepsMatchers(before, after *Users, name string) bool {
	now := after.accounts()[name].reach.Matchers()
	for _, old := range before.accounts()[name].reach.Matchers() {
		if !slices.ContainsFunc(now, func(m *labels.Matcher) bool { return m.Name == old.Name }) {
			return false
		}
	}
	return true
}
