package ruler_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestNamespacesWithSlashes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const alloy, group = "alloy/shop/api/0b1c2d3e", "{name: g, rules: [{record: a, expr: b}]}"
		f := newFleet(t, 1)
		f.edit = func(o *options) {
			o.User = func(owner string) (*scope.User, bool) { return &scope.User{Name: owner}, true }
		}
		f.start(0)
		f.reload(f.file("rules/shop.yml"))
		r := f.nodes[0]
		set := func(owner, namespace string) error { return r.SetGroup(t.Context(), owner, namespace, []byte(group)) }

		require.NoError(t, set("", alloy))
		require.NoError(t, set("", alloy), "a group does not collide with itself")
		require.NoError(t, set("team", "a"))
		require.NoError(t, set("", "team/b"))

		require.ErrorContains(t, set("", "/etc/rules.yml"), "must not begin with a slash")
		require.ErrorContains(t, set("", "rules/shop.yml"), "path of a rule file")
		require.ErrorContains(t, set("", "team/a"), `already called "team/a;g"`)
		require.ErrorContains(t, set("team", "b"), `already called "team/b;g"`)
		_, err := r.RestoreGroup(t.Context(), ledger.Source{Namespace: "team/a", Name: "g", YAML: group}, 0)
		require.ErrorContains(t, err, "already called")

		require.Len(t, r.Managed(alloy), 1)
		require.NoError(t, r.RemoveGroup(t.Context(), rules.Key{Namespace: alloy}))
		require.Empty(t, r.Managed(alloy))
	})
}
