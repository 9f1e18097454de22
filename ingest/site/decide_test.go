package site

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// seeing returns the situation of the site b.
func seeing(sites ...Status) *situation {
	s := &situation{self: "b", now: noon, retention: 24 * time.Hour}
	for _, other := range sites {
		s.add(other, "http://"+other.ID)
	}
	return s
}

func inPhase(phase standby.Phase, age time.Duration) standby.Cursor {
	m := standby.Cursor{Primary: "a", Site: standby.Site{Term: 3}}
	m.Site.Switch = standby.Switch{Phase: phase, PhaseSince: noon.Add(-age).UnixMilli(), Partner: "a", PartnerNumber: 10}
	return m
}

func TestPrimaryYields(t *testing.T) {
	for name, c := range map[string]struct {
		other  Status
		yields bool
	}{
		"a higher term":            {Status{ID: "a", Primary: true, Term: 4}, true},
		"a lower term":             {Status{ID: "c", Primary: true, Term: 2}, false},
		"a tie and a higher ID":    {Status{ID: "c", Primary: true, Term: 3}, true},
		"a tie and a lower ID":     {Status{ID: "a", Primary: true, Term: 3}, false},
		"a demoted site":           {Status{ID: "a", Term: 4}, false},
		"a drill":                  {Status{ID: "a", Primary: true, Term: 4, Drill: true}, false},
		"a node that is cut off":   {Status{ID: "a", Primary: true, Term: 4, Leaderless: true}, false},
		"an earlier release":       {Status{Primary: true}, false},
		"catching up":              {Status{ID: "c", Term: 3, Phase: standby.CatchingUp, Partner: "b"}, false},
		"taking over":              {Status{ID: "a", Term: 4, Phase: standby.TakingOver, Partner: "b"}, true},
		"taking over from a third": {Status{ID: "a", Term: 4, Phase: standby.TakingOver, Partner: "c"}, false},
		"an old takeover":          {Status{ID: "a", Term: 4, Phase: standby.TakingOver, Partner: "b", PhaseAge: time.Hour}, false},
	} {
		m := standby.Cursor{Promoted: 1, Site: standby.Site{Term: 3}}
		seeing(c.other).decide(&m)
		require.Equal(t, !c.yields, m.IsPrimary(), name)
	}
}

func TestHandingOver(t *testing.T) {
	const waits, resumes, resigns = "waits", "resumes", "resigns"
	for name, c := range map[string]struct {
		others   []Status
		lostFor  time.Duration
		starting bool
		want     string
	}{
		"the last poll runs":       {others: []Status{{ID: "a", Number: 11, Term: 4, Phase: standby.TakingOver}}, want: waits},
		"an outdated status":       {others: []Status{{ID: "a", Number: 9, Term: 3}}, want: waits},
		"the standby has given up": {others: []Status{{ID: "a", Number: 11, Term: 4}}, want: resumes},
		"it has taken over":        {others: []Status{{ID: "a", Number: 11, Term: 4, Primary: true}}, want: resigns},
		"it is briefly silent":     {lostFor: time.Minute, want: waits},
		"it has vanished":          {lostFor: 3 * time.Minute, want: resumes},
		"it replays its WAL":       {lostFor: 3 * time.Minute, starting: true, want: waits},
		"it never gets ready":      {lostFor: time.Hour, starting: true, want: resumes},
	} {
		m, s := inPhase(standby.HandingOver, 0), seeing(c.others...)
		m.Promoted, s.lostFor, s.starting = 1, c.lostFor, c.starting
		s.decide(&m)

		require.Equal(t, c.want == resumes, m.IsPrimary(), name)
		require.Equal(t, c.want == resigns, m.Site.Resigned != 0, name)
		require.EqualValues(t, 3, m.Site.Term, name)
	}
}

func TestStandbySwitches(t *testing.T) {
	paired := Status{ID: "a", Primary: true, Term: 2, Finalized: true, Follows: true, Reaches: []string{"b"}}
	blind := paired
	blind.Reaches = nil
	stopped := Status{ID: "a", Term: 3, Phase: standby.HandingOver, Partner: "b"}
	const catching, taking, long = standby.CatchingUp, standby.TakingOver, 2 * time.Minute

	for name, c := range map[string]struct {
		from, to standby.Phase
		others   []Status
		age      time.Duration
		caughtUp bool
		promotes bool
	}{
		"a backlog":                  {from: catching, others: []Status{paired}, age: time.Hour, to: catching},
		"caught up":                  {from: catching, others: []Status{paired}, caughtUp: true, to: taking},
		"a primary without follow":   {from: catching, others: []Status{{ID: "a", Primary: true}}, caughtUp: true, promotes: true},
		"not reached yet":            {from: catching, others: []Status{blind}, caughtUp: true, to: catching},
		"never reached":              {from: catching, others: []Status{blind}, caughtUp: true, age: long, promotes: true},
		"the primary is lost early":  {from: catching, age: long},
		"the primary is lost late":   {from: taking, age: long, promotes: true},
		"the primary does not yield": {from: taking, others: []Status{paired}, age: long},
		"it has yet to yield":        {from: taking, others: []Status{paired}, to: taking},
		"it was promoted again":      {from: taking, others: []Status{{ID: "a", Primary: true, Term: 4}}},
		"before the last poll":       {from: taking, others: []Status{stopped}, to: taking},
		"after the last poll":        {from: taking, others: []Status{stopped}, caughtUp: true, promotes: true},
		"a third site was faster":    {from: taking, others: []Status{stopped, {ID: "c", Primary: true, Term: 4}}, caughtUp: true},
	} {
		m, s := inPhase(c.from, c.age), seeing(c.others...)
		s.caughtUp, s.lostFor = c.caughtUp, c.age
		require.Equal(t, c.promotes, s.decide(&m).promote, name)
		if !c.promotes {
			require.Equal(t, c.to, m.Site.Phase, name)
			require.Equal(t, c.to == "", m.Site.Abandoned != "", name)
		}
	}
}

func TestAdoptFork(t *testing.T) {
	promoted := func(from string) Status {
		fork := standby.Fork{At: 2000, Until: 1000, By: "a", From: from, Stamp: []byte("fork")}
		return Status{ID: "a", Primary: true, Term: 2, Finalized: true, Follows: true, Fork: fork}
	}

	var former standby.Cursor
	seeing(promoted("b")).decide(&former)
	require.Equal(t, feed.Cursor{Stamp: []byte("fork"), At: 1000}, former.Cursor, "it compares no history")
	require.Equal(t, noon.UnixMilli(), former.Site.Resigned)

	former.Stamp = []byte("later")
	seeing(promoted("b")).decide(&former)
	require.Equal(t, "later", string(former.Stamp), "a fork counts once")

	third := standby.Cursor{At: noon.UnixMilli(), Primary: "c"}
	seeing(promoted("c")).decide(&third)
	require.Equal(t, "a", third.Primary)
	require.Equal(t, 24*time.Hour, third.BacklogLength())
	require.True(t, third.Site.Diverged)
	require.Zero(t, third.Site.Resigned)
}

func TestPrimaryFailure(t *testing.T) {
	stalled := Status{ID: "a", Primary: true, RulesStalled: true}
	for name, c := range map[string]struct {
		view  view
		after time.Duration // 0: never
	}{
		"healthy":             {view: seeing(Status{ID: "a", Primary: true}).view},
		"unreachable":         {view{err: errors.New("refused")}, 2 * time.Minute},
		"only a standby":      {seeing(Status{ID: "a"}).view, 2 * time.Minute},
		"only a drill":        {seeing(Status{ID: "c", Primary: true, Drill: true}).view, 2 * time.Minute},
		"stalled rules":       {seeing(stalled).view, time.Minute},
		"one node is cut off": {view: seeing(stalled, Status{ID: "a", Primary: true}).view},
	} {
		var h health
		for elapsed := time.Duration(0); elapsed < 5*time.Minute; elapsed += time.Second {
			h.observe(standby.Cursor{Primary: "a"}, c.view, noon.Add(elapsed))
			require.Equal(t, c.after != 0 && elapsed >= c.after, h.current() != nil, "%s after %s", name, elapsed)
		}
	}
}

func TestDemotedSiteWaitsOnlyForAPrimaryThatMayFetchItsWrites(t *testing.T) {
	for name, c := range map[string]struct {
		reaches    []string
		all, waits bool
	}{
		"it names this site":         {reaches: []string{"b"}, all: true, waits: true},
		"one of its URLs is silent":  {reaches: []string{"c"}, waits: true},
		"it names only another site": {reaches: []string{"c"}, all: true},
	} {
		m := standby.Cursor{Primary: "a", Site: standby.Site{Resigned: noon.UnixMilli(), Fork: standby.Fork{By: "b"}}}
		seeing(Status{ID: "a", Primary: true, Finalized: true, Follows: true, Reaches: c.reaches, ReachesAll: c.all}).decide(&m)
		require.Equal(t, c.waits, m.Site.Resigned != 0, name)
	}
}

func TestDrillWatchesThePrimary(t *testing.T) {
	for _, drill := range []bool{false, true} {
		var h health
		m := standby.Cursor{Primary: "a", Promoted: 1, Site: standby.Site{Drill: drill}}
		h.observe(m, view{err: errors.New("refused")}, noon)
		h.observe(m, view{err: errors.New("refused")}, noon.Add(unreachableTimeout))
		require.Equal(t, drill, h.current() != nil)
	}
}

func TestWhyAnActiveSiteHasNoPartner(t *testing.T) {
	require.Equal(t, errOwnURLs, view{}.whyNoPartner())
	require.Equal(t, errNotActive, view{sites: []*Status{{Finalized: true}}}.whyNoPartner())
	require.Equal(t, errNoStatus, view{sites: []*Status{{Active: true}}}.whyNoPartner())
}

func TestFurtherStandbyRecognizesAnActivePair(t *testing.T) {
	secondary := &Status{ID: "b", Active: true, Source: "a"}
	require.True(t, view{sites: []*Status{secondary}}.hasActivePair("c"))
	require.False(t, view{sites: []*Status{secondary}}.hasActivePair("a"), "its partner has yet to get mode: active")
}
