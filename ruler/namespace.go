package ruler

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// checkNamespace returns an error unless the name is safe in a log, and can't be taken for an absolute path.
func checkNamespace(name string) error {
	switch {
	case name == "" || len(name) > maxNamespace:
		return &InvalidError{fmt.Errorf("the namespace must have 1 to %d bytes", maxNamespace)}
	case !utf8.ValidString(name):
		return &InvalidError{errors.New("the namespace is not valid UTF-8")}
	case strings.HasPrefix(name, "/"):
		return &InvalidError{errors.New("the namespace must not begin with a slash, as those of rule files do")}
	}
	for _, c := range name {
		if c == '\\' || !unicode.IsPrint(c) {
			return &InvalidError{fmt.Errorf("the namespace must not contain %q", c)}
		}
	}
	return nil
}

// checkSlashes returns an error if a slash would make a new group ambiguous. Slashes also occur in the paths of rule files, and
// separate the owner from the namespace in rules.Key.String, which identifies a group in metrics and logs.
func (r *Ruler) checkSlashes(key rules.Key) error {
	view, _ := r.opts.Ledger.View()
	if view.Group(key) != nil {
		return nil
	}

	hasSlash := strings.Contains(key.Namespace, "/")
	if hasSlash && r.isRuleFile(view, key.Namespace) {
		return &InvalidError{errors.New("the namespace is the path of a rule file; choose another one")}
	}

	name := key.String()
	collides := func(g *ledger.Group) bool {
		return (hasSlash || strings.Contains(g.Key.Namespace, "/")) && g.Key.String() == name
	}
	if slices.ContainsFunc(view.Groups, collides) {
		return &InvalidError{fmt.Errorf("another group is already called %.200q in metrics and logs; choose another namespace or name", name)}
	}
	return nil
}

// isRuleFile reports whether a path is that of a rule file of this node, or of one that is in force.
func (r *Ruler) isRuleFile(view *ledger.View, path string) bool {
	return slices.ContainsFunc(r.settings.Load().Files, func(f rules.Source) bool { return f.Path == path }) ||
		slices.ContainsFunc(view.Groups, func(g *ledger.Group) bool { return g.Origin == ledger.FromFile && g.Key.Namespace == path })
}
