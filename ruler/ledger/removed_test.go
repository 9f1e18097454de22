//go:build !race

package ledger_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// evaluated returns a ledger with the groups of rule files. The first group was evaluated, and has an alert.
func evaluated(t *testing.T, keep bool, groups ...ledger.Source) (*ledger.State, *ledger.Group) {
	s := ledger.New()
	must(t, s, ledger.Command{Files: &ledger.Files{Node: "n1", Digest: "d1", Keep: keep, Groups: groups}})
	k := rules.Key{Namespace: groups[0].Namespace, Name: groups[0].Name}
	must(t, s, ledger.Command{Assign: &ledger.Assign{Lease: 1, At: 1000, Nodes: []ledger.Assignment{{Node: "n1", Groups: []rules.Key{k}}}}})
	must(t, s, ledger.Command{Evaluated: []ledger.Evaluated{put(k, 1, view(s).Group(k).Edit, 5000, nil, []*alert.Alert{someAlert})}})
	return s, view(s).Group(k)
}

func files(groups ...ledger.Source) ledger.Command {
	return ledger.Command{Files: &ledger.Files{Node: "n1", Digest: "d2", Keep: true, Groups: groups}}
}

// A group that moves to another file keeps its state.
func TestFilesMove(t *testing.T) {
	s, was := evaluated(t, true, source("a", "x"), source("b", "x"))
	must(t, s, files(source("/a", "x"), source("b", "x"), source("/b", "x")))
	require.Equal(t, []string{"/a;x", "/b;x", "b;x"}, names(s))
	is, want := *view(s).Groups[0], *was
	require.Greater(t, is.Edit, was.Edit, "running evaluations are rejected")
	want.Key, want.Edit = is.Key, is.Edit
	require.Equal(t, want.Record(), is.Record())
	require.Zero(t, view(s).Groups[1].At, "only one group continues the state of another")
	require.Empty(t, view(s).Removed)
}

// Removed groups are kept if they were evaluated, until they are dropped or current groups need the room.
func TestRemovedGroups(t *testing.T) {
	s, was := evaluated(t, true, source("a", "x"), source("a", "y"))
	edited := source("a", "x")
	edited.YAML += "#"
	must(t, s, files(edited))
	require.Len(t, view(s).Removed, 1, "a;y was never evaluated")
	require.Same(t, was, view(s).Removed[0].Group)
	require.Equal(t, was.Alerts, view(s).Groups[0].Alerts)
	must(t, s, files())
	require.Len(t, view(s).Removed, 2)

	before := view(s)
	must(t, s, ledger.Command{Settle: &ledger.Settle{Marked: []uint64{was.Edit, 99}}})
	require.True(t, view(s).Removed[0].Marked)
	require.False(t, view(s).Removed[1].Marked)
	require.False(t, before.Removed[0].Marked, "a view never changes")
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	must(t, s, ledger.Command{Settle: &ledger.Settle{Forget: []uint64{was.Edit}}})
	require.Len(t, view(s).Removed, 1)

	require.NoError(t, s.Restore(snapshot))
	require.Len(t, view(s).Removed, 2)
	for size := 8 << 20; size > 100; size /= 2 {
		for i, err := 0, error(nil); err == nil; i++ {
			_, err = apply(t, s, ledger.Command{Set: &ledger.Set{
				Namespace: "fill", Name: strings.Repeat("n", i+1) + strings.Repeat("m", size%97), YAML: strings.Repeat("x", size),
			}})
		}
	}
	require.Empty(t, view(s).Removed)
}

// While some nodes support only version 1, nothing is kept.
func TestNothingIsKeptInVersion1(t *testing.T) {
	s, _ := evaluated(t, false, source("a", "x"))
	must(t, s, ledger.Command{Files: &ledger.Files{Node: "n1", Digest: "d2", Groups: []ledger.Source{source("/a", "x")}}})
	require.Empty(t, view(s).Removed)
	require.Zero(t, view(s).Groups[0].At)
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	require.Contains(t, string(snapshot), `{"version":1,`)
}

func TestStateTransfer(t *testing.T) {
	s, was := evaluated(t, true, source("a", "x"))
	pending := *someAlert
	pending.State, pending.FiredAt = alert.Pending, 0
	must(t, s, ledger.Command{Evaluated: []ledger.Evaluated{put(was.Key, 1, was.Edit, 6000, was.Alerts[7], []*alert.Alert{&pending})}})
	must(t, s, files(source("a", "z")))
	must(t, s, ledger.Command{Assign: &ledger.Assign{Lease: 2, At: 9000, Nodes: []ledger.Assignment{{Node: "n1", Groups: []rules.Key{{Namespace: "a", Name: "z"}}}}}})
	next := view(s).Groups[0]
	c := ledger.StateTransfer{Namespace: "a", Name: "z", Edit: next.Edit, Since: 6000, Rules: []ledger.RuleTransfer{
		{Rule: 1, From: was.Edit, Of: 7, Later: 500}, {Rule: 2, From: was.Edit, Of: 8}, {Rule: 3, From: 99, Of: 7},
	}}
	wrong := c
	wrong.Edit++
	_, err := apply(t, s, ledger.Command{StateTransfer: &wrong})
	require.ErrorContains(t, err, "removed or changed")
	must(t, s, ledger.Command{StateTransfer: &c})
	next = view(s).Groups[0]
	require.EqualValues(t, 6000, next.Since)
	require.Len(t, next.Alerts, 1)
	got := *next.Alerts[1][0]
	require.EqualValues(t, pending.ActiveAt+500, got.ActiveAt)
	got.ActiveAt = pending.ActiveAt
	require.True(t, got.Same(&pending))
	for id, has := range map[rules.ID]bool{1: true, 2: true, 3: true, 4: false} {
		require.Equal(t, has, next.Has(id))
	}

	must(t, s, ledger.Command{Evaluated: []ledger.Evaluated{{
		Namespace: "a", Name: "z", Lease: 2, Edit: next.Edit, At: 7000, Rules: []ledger.Report{{ID: 1}}, Alerts: []ledger.Change{{Rule: 1, Gone: []ledger.LabelSet{{"alertname", "Down", "instance", "a"}}}},
	}}})
	must(t, s, ledger.Command{StateTransfer: &c})
	require.Empty(t, view(s).Groups[0].Alerts, "the rule is no longer new")
}

// An evaluation at the group's own timestamp only advances its deferred recording rules.
func TestDeferredRecordingRules(t *testing.T) {
	s, g := evaluated(t, true, source("a", "b"))
	propose := func(at, deferred int64) ledger.Verdict {
		e := put(g.Key, 1, g.Edit, at, nil, nil)
		e.Deferred = deferred
		r, err := apply(t, s, ledger.Command{Evaluated: []ledger.Evaluated{e}})
		require.NoError(t, err)
		return r.Verdicts[0]
	}
	require.Equal(t, ledger.Taken, propose(9000, 6000))
	for _, deferred := range []int64{7000, 6000} { // The second is a late repeat.
		require.Equal(t, ledger.Done, propose(9000, deferred))
		require.EqualValues(t, 7000, view(s).Group(g.Key).Deferred)
	}
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	s = ledger.New()
	require.NoError(t, s.Restore(snapshot))
	require.EqualValues(t, 6999, view(s).Group(g.Key).Recorded())
	require.Equal(t, ledger.Done, propose(9000, 0))
	require.EqualValues(t, 9000, view(s).Group(g.Key).Recorded())
}
