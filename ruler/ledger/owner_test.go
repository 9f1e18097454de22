//go:build !race

package ledger_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// setOwned returns the command that stores a group in the namespace "team", padded by some bytes.
func setOwned(owner, name string, padding int) ledger.Command {
	s := source("team", name)
	s.Owner, s.YAML = owner, s.YAML+strings.Repeat("#", padding)
	return ledger.Command{Set: &ledger.Set{Source: s}}
}

func owned(owner, name string) rules.Key {
	return rules.Key{Owner: owner, Namespace: "team", Name: name}
}

// evaluateOwned commits the next evaluation of a group, with alerts.
func evaluateOwned(t *testing.T, s *ledger.State, k rules.Key, alerts ...*alert.Alert) ledger.Verdict {
	t.Helper()
	g := view(s).Group(k)
	e := put(k, g.Lease, g.Edit, g.At+1000, g.Alerts[7], alerts)
	e.Owner = k.Owner
	r, err := apply(t, s, ledger.Command{Evaluated: []ledger.Evaluated{e}})
	require.NoError(t, err)
	return r.Verdicts[0]
}

func TestOwnersAreSeparate(t *testing.T) {
	s := ledger.New()
	for _, owner := range []string{"b", "", "a"} {
		must(t, s, setOwned(owner, "g", 0))
	}
	require.Equal(t, []string{"team;g", "a/team;g", "b/team;g"}, names(s))
	require.Equal(t, ledger.Taken, evaluateOwned(t, s, owned("a", "g"), someAlert))
	require.Empty(t, view(s).Group(owned("b", "g")).Alerts)

	must(t, s, ledger.Command{StateTransfer: &ledger.StateTransfer{
		Owner: "b", Namespace: "team", Name: "g", Edit: view(s).Owned("b")[0].Edit,
		Rules: []ledger.RuleTransfer{{Rule: 7, Of: 7, From: view(s).Owned("a")[0].Edit}},
	}})
	require.Empty(t, view(s).Group(owned("b", "g")).Alerts, "alerts do not pass to another owner")

	remove := ledger.Command{Set: &ledger.Set{Owner: "a", Namespace: "team"}}
	must(t, s, remove)
	require.Equal(t, []string{"team;g", "b/team;g"}, names(s))
	_, err := apply(t, s, remove)
	require.EqualError(t, err, ledger.ErrNotFound.Error())

	file := setOwned("a", "f", 0).Set.Source
	for _, c := range []ledger.Command{{Files: &ledger.Files{Groups: []ledger.Source{file}}}, {Carry: &ledger.Record{Source: file, Origin: ledger.FromFile}}} {
		_, err = apply(t, s, c)
		require.ErrorContains(t, err, "has an owner")
	}
}

// Each command with an owner has version 3, which older nodes refuse instead of ignoring the owner.
func TestGoldenOwners(t *testing.T) {
	s, k := ledger.New(), owned("a", "g")
	evaluated := put(k, 1, 1, 5000, nil, []*alert.Alert{someAlert})
	evaluated.Owner, evaluated.Paused = "a", true
	var all bytes.Buffer
	for _, c := range []ledger.Command{
		setOwned("a", "g", 0),
		{Assign: &ledger.Assign{Lease: 1, Nodes: []ledger.Assignment{{Node: "n1", Groups: []rules.Key{k}}}}},
		{Evaluated: []ledger.Evaluated{evaluated}},
		{Carry: &ledger.Record{Source: setOwned("a", "h", 0).Set.Source, Origin: ledger.FromAPI}},
		{StateTransfer: &ledger.StateTransfer{Owner: "a", Namespace: "team", Name: "h", Edit: 2, Rules: []ledger.RuleTransfer{{Rule: 9, From: 1, Of: 7}}}},
		setOwned("a", "g", 1),
	} {
		data := c.Encode()
		require.Equal(t, ledger.OwnersVersion, c.Version)
		_, err := ledger.DecodeResult(ledger.New().Apply(bytes.Replace(data, []byte(`"version":3`), []byte(`"version":2`), 1)), 0)
		require.ErrorContains(t, err, "needs version 3")
		for _, part := range [][]byte{data, s.Apply(data)} {
			require.NoError(t, json.Indent(&all, part, "", "  "))
			all.WriteByte('\n')
		}
	}
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	require.NoError(t, json.Indent(&all, snapshot, "", "  "))
	all.WriteByte('\n')
	require.Equal(t, golden.Fixture(t, "testdata/v3.json", all.String()), all.String())

	restored := ledger.New()
	require.NoError(t, restored.Restore(snapshot))
	require.Equal(t, ledger.OwnersVersion, view(restored).Version)
	require.True(t, view(restored).Group(k).Paused)
	want, _ := s.Room("a")
	got, _ := restored.Room("a")
	require.Equal(t, want, got)
	require.ErrorContains(t, restored.Restore(bytes.Replace(snapshot, []byte(`"version":3`), []byte(`"version":2`), 1)), "needs version 3")
}

func TestQuotas(t *testing.T) {
	const almost = ledger.MaxOwnerBytes - 1000
	s := ledger.New()
	must(t, s, setOwned("a", "g", almost))
	_, err := apply(t, s, setOwned("a", "h", 1000))
	require.EqualError(t, err, "there is no room for the group: the limit for the rules and alerts of one owner is 4194304 bytes")
	require.Equal(t, ledger.Full, evaluateOwned(t, s, owned("a", "g"), someAlert))
	require.Equal(t, ledger.Taken, evaluateOwned(t, s, owned("a", "g")))

	for i := range 4 {
		must(t, s, setOwned(fmt.Sprint("b/", i), "g", almost))
	}
	_, err = apply(t, s, setOwned("b/4", "g", 5000))
	require.ErrorContains(t, err, "all tenants of one user")
	must(t, s, setOwned("c", "g", almost))
	_, err = apply(t, s, setOwned("d", "g", 5000))
	require.ErrorContains(t, err, "all users with a scope")
	must(t, s, setOwned("", "g", 5000))

	must(t, s, setOwned("a", "g", 0))
	must(t, s, setOwned("d", "g", 5000))
}

// The former versions of one owner's groups don't displace those of others.
func TestRemovedGroupsOfAnOwner(t *testing.T) {
	s := ledger.New()
	for i := range 2 {
		must(t, s, setOwned("a", "g", i))
		evaluateOwned(t, s, owned("a", "g"))
	}
	for i := range 4 {
		must(t, s, setOwned("b", "g", ledger.MaxOwnerBytes/2+i))
		evaluateOwned(t, s, owned("b", "g"))
	}
	removed := view(s).Removed
	require.Len(t, removed, 2)
	require.Equal(t, "a", removed[0].Key.Owner)
	require.Equal(t, view(s).Owned("b")[0].Edit-1, removed[1].Edit)
}
