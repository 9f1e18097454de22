package state

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

const minute = int64(60_000)

type machine struct {
	*State
	t   *testing.T
	now int64
	// version is that of its commands.
	version int
}

func newMachine(t *testing.T) *machine { return &machine{New(), t, 100 * minute, version} }

func (m *machine) do(c Command) Result {
	m.t.Helper()
	c.Now, c.Version = m.now, m.version
	require.NoError(m.t, m.Reads(c.Encode()))
	r, err := DecodeResult(m.Apply(c.Encode()))
	require.NoError(m.t, err)
	return r
}

func (m *machine) view() View {
	v, _ := m.View()
	return v
}

func (m *machine) post(alerts ...*Alert) Result { return m.do(Command{Post: alerts}) }

func (m *machine) silence(s Silence, replaces string) Result {
	return m.do(Command{SetSilence: &SetSilence{Silence: s, Replaces: replaces}})
}

// step commits the next step, after a claim if there is no dispatcher.
func (m *machine) step(s Step) Result {
	if d := m.view().Dispatcher; d.Node == "" {
		require.Zero(m.t, m.do(Command{Claim: &Claim{"a", d}}))
	}
	d := m.view().Dispatcher
	s.Term, s.Number = d.Term, d.Step+1
	return m.do(Command{Step: &s})
}

func (m *machine) snapshot() []byte {
	b, err := m.Snapshot()
	require.NoError(m.t, err)
	return b
}

func firing(owner, name string) *Alert {
	return &Alert{Owner: owner, Labels: model.LabelSet{"alertname": model.LabelValue(name)}, StartsAt: 90 * minute, EndsAt: 104 * minute}
}

func with(a *Alert, change func(*Alert)) *Alert {
	next := *a
	change(&next)
	return &next
}

func ended(a *Alert, at int64) *Alert {
	return with(a, func(a *Alert) { a.Resolved, a.EndsAt = true, at })
}

func padded(a *Alert, bytes int) *Alert {
	return with(a, func(a *Alert) { a.Annotations = model.LabelSet{"text": model.LabelValue(strings.Repeat("x", bytes))} })
}

func silenceOf(owner, id string) Silence {
	return Silence{ID: id, Owner: owner, Matchers: []series.KeptMatcher{{Name: "alertname", Value: "A"}}, StartsAt: 99 * minute, EndsAt: 160 * minute}
}

func TestOnlyOneNodeDispatches(t *testing.T) {
	m := newMachine(t)
	require.Empty(t, m.snapshot(), "earlier releases can read the snapshot")
	m.step(Step{})
	seen := m.view().Dispatcher
	m.step(Step{})
	require.Equal(t, Fenced, m.do(Command{Claim: &Claim{"b", seen}}).Refusal, "the dispatcher has shown that it is alive")
	require.Equal(t, Fenced, m.do(Command{Step: &Step{Term: 1, Number: 2}}).Refusal, "a delayed step must not undo a later one")

	seen = m.view().Dispatcher
	require.Zero(t, m.do(Command{Claim: &Claim{"b", seen}}))
	require.Equal(t, Fenced, m.do(Command{Claim: &Claim{"c", seen}}).Refusal)
	require.Equal(t, Fenced, m.do(Command{Step: &Step{Term: 1, Number: 3, Log: []*Entry{{Key: 1, Firing: Set{1}}}}}).Refusal)
	require.Empty(t, m.view().Log)

	m.step(Step{Release: true})
	require.Equal(t, Dispatcher{Term: 2, Step: 1}, m.view().Dispatcher)
	require.Equal(t, Fenced, m.do(Command{Step: &Step{Term: 2, Number: 2}}).Refusal)
}

func TestLifeOfAPostedAlert(t *testing.T) {
	m, a := newMachine(t), firing("", "A")
	id := a.ID()
	m.post(ended(a, m.now))
	require.Empty(t, m.view().Posted, "the end of an unknown alert is ignored")
	m.post(a, firing("team", "A"))
	before := m.view()
	require.Len(t, before.Posted, 2, "owners do not replace each other's alerts")

	m.now += minute
	r := m.do(Command{Renew: []Renewal{{id, a.Content(), 105 * minute}, {id, padded(a, 1).Content(), 200 * minute}, {ID: 7}}})
	require.Equal(t, NewSet([]Hash{7, id}), r.Stale)
	require.Equal(t, 104*minute, before.Posted[id].EndsAt, "a view never changes")
	after := m.view()
	require.ElementsMatch(t, before.Records(), after.Records(), "a backup has nothing new to copy")

	m.post(with(a, func(a *Alert) { a.StartsAt, a.EndsAt = 95*minute, 105*minute }), ended(a, 80*minute))
	m.step(Step{Expire: []AlertRef{{id, 104 * minute}}, Forget: []AlertRef{{id, 105 * minute}}})
	want := with(a, func(a *Alert) { a.EndsAt, a.Since, a.UpdatedAt = 105*minute, 100*minute, 101*minute })
	require.Equal(t, want, m.view().Posted[id], "neither an earlier end nor an outdated expiry resolves it")

	m.step(Step{Expire: []AlertRef{{id, 105 * minute}}})
	require.True(t, m.view().Posted[id].Resolved)
	require.Equal(t, Set{id}, m.do(Command{Renew: []Renewal{{id, a.Content(), 110 * minute}}}).Stale)
	m.step(Step{Forget: []AlertRef{{id, 105 * minute}}})
	require.Len(t, m.view().Posted, 1)
}

func TestQuotasOfAlerts(t *testing.T) {
	m := newMachine(t)
	fill := func(owner string) (r Result) {
		for i := 0; r.Refusal == ""; i++ {
			r = m.post(padded(firing(owner, fmt.Sprint(i)), 200_000))
		}
		require.Equal(t, Full, r.Refusal)
		return r
	}
	require.Contains(t, fill("a").Err, `the posted alerts of "a" would exceed the limit of 4096 KiB`)
	fill("b")
	fill("c")
	require.Contains(t, fill("d").Err, "all users with a scope")
	require.Contains(t, fill("").Err, "all posted alerts")

	first := firing("a", "0")
	r := m.post(padded(firing("", "new"), 300_000), ended(padded(first, 900_000), m.now))
	require.Equal(t, 1, r.Refused)
	require.True(t, m.view().Posted[first.ID()].Resolved, "an alert ends although its new text does not fit")
}

func TestFullBudgetsRefuseNoStep(t *testing.T) {
	m := newMachine(t)
	own := with(firing("", "A"), func(a *Alert) { a.Rule = "A" })
	m.step(Step{Own: []*Alert{own}, Log: []*Entry{{Key: 1, Firing: Set{1}}}})
	r := m.step(Step{
		Own: []*Alert{ended(padded(own, OwnBytes), m.now), with(padded(own, OwnBytes), func(a *Alert) { a.Owner = "b" })},
		Log: []*Entry{{Key: 1, Firing: Set{2}, Data: make([]byte, LogBytes)}, {Key: 2, Firing: Set{2}}},
	})
	require.Equal(t, 2, r.Refused)
	v := m.view()
	require.Equal(t, map[Hash]*Alert{own.ID(): ended(own, m.now)}, v.Own)
	require.Equal(t, map[Hash]*Entry{2: {Key: 2, Firing: Set{2}}}, v.Log, "an outdated entry is not kept")
}

func TestChangesOfSilences(t *testing.T) {
	m := newMachine(t)
	require.Equal(t, "1", m.silence(silenceOf("a", "1"), "").SilenceID)
	require.Equal(t, "1", m.silence(silenceOf("a", "1"), "").SilenceID, "a repeated command")
	require.Equal(t, m.now, m.view().Silences["1"].StartsAt, "it does not start in the past")

	m.now += minute
	longer := silenceOf("b", "2")
	longer.StartsAt, longer.EndsAt = 100*minute+999, 200*minute
	require.Equal(t, NotFound, m.silence(longer, "1").Refusal)
	require.Equal(t, NotFound, m.do(Command{ExpireSilence: &SilenceRef{"1", "b"}}).Refusal)
	longer.Owner = ""
	require.Equal(t, "1", m.silence(longer, "1").SilenceID)
	require.Equal(t, &Silence{ID: "1", Owner: "a", Matchers: longer.Matchers, StartsAt: 100 * minute, EndsAt: 200 * minute, UpdatedAt: m.now}, m.view().Silences["1"])

	longer.Matchers = []series.KeptMatcher{{Name: "job", Value: "api"}}
	require.Equal(t, "2", m.silence(longer, "1").SilenceID)
	require.Equal(t, m.now, m.view().Silences["1"].EndsAt)
	require.Equal(t, "a", m.view().Silences["2"].Owner, "an edit by an administrator does not widen its reach")

	past := silenceOf("", "3")
	past.EndsAt = m.now
	require.Equal(t, Invalid, m.silence(past, "2").Refusal)
	require.Equal(t, 200*minute, m.view().Silences["2"].EndsAt, "a refused change leaves the old silence in force")

	m.now += silenceRetention.Milliseconds() + 1
	m.step(Step{})
	require.Len(t, m.view().Silences, 1)
}

func TestEndedSilencesGiveWay(t *testing.T) {
	m := newMachine(t)
	add := func(owner, id string) Result {
		s := silenceOf(owner, id)
		s.RegexBytes = 600_000
		return m.silence(s, "")
	}
	add("other", "old")
	m.do(Command{ExpireSilence: &SilenceRef{ID: "old"}})
	add("a", "1")
	add("a", "2")
	require.Equal(t, Full, add("a", "3").Refusal)
	m.do(Command{ExpireSilence: &SilenceRef{"2", "a"}})
	require.Equal(t, "3", add("a", "3").SilenceID)
	require.Contains(t, m.view().Silences, "old", "removing it would not have helped")
	require.NotContains(t, m.view().Silences, "2")
}

func TestAcknowledgementEndsWithItsAlert(t *testing.T) {
	posted := firing("", "A")
	own := with(posted, func(a *Alert) { a.Rule = "A" })
	for name, c := range map[string]struct {
		alert, other *Alert
		end          func(*machine)
	}{
		"posted":  {posted, own, func(m *machine) { m.post(ended(posted, m.now)) }},
		"expired": {posted, own, func(m *machine) { m.step(Step{Expire: []AlertRef{{posted.ID(), posted.EndsAt}}}) }},
		"own":     {own, posted, func(m *machine) { m.step(Step{Own: []*Alert{ended(own, m.now)}}) }},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.post(posted)
			m.step(Step{Own: []*Alert{own}})
			acknowledge := func(id string, a *Alert) Result {
				s := silenceOf("", id)
				s.Alert = a.ID()
				return m.silence(s, "")
			}
			acknowledge("1", c.alert)
			acknowledge("2", c.other)
			m.now += minute
			c.end(m)
			require.Equal(t, m.now, m.view().Silences["1"].EndsAt)
			require.Equal(t, 160*minute, m.view().Silences["2"].EndsAt)
			require.Equal(t, NotFound, acknowledge("3", c.alert).Refusal)
		})
	}
}

func TestHistory(t *testing.T) {
	m := newMachine(t)
	all := []*Notification{{Key: 1, At: 1}, {Key: 1, At: 2, Err: "down"}, {Key: 2, At: 3}, {Key: 1, At: 4, Err: "down"}, {Key: 1, At: 5}}
	m.step(Step{History: all[:3]})
	m.step(Step{History: all[2:]}) // The outcome of the first step was unknown.
	require.Equal(t, slices.Delete(slices.Clone(all), 1, 2), m.view().History)

	large := &Notification{Key: 3, Receiver: strings.Repeat("x", HistoryBytes-2*notificationBytes)}
	m.step(Step{History: []*Notification{large}})
	require.Equal(t, []*Notification{all[4], large}, m.view().History)
}

func TestImport(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.post(firing("a", "A"))
	from.silence(silenceOf("a", "1"), "")
	from.step(Step{Log: []*Entry{{Key: 1, Firing: Set{1, 2}}}})
	var records []Record
	source := from.view()
	for _, r := range source.Records() {
		decoded, err := DecodeRecord(r.Encode())
		require.NoError(t, err)
		require.Equal(t, r.Key(), decoded.Key())
		records = append(records, decoded)
	}
	to.silence(silenceOf("b", "1"), "")
	r := to.do(Command{Import: &Import{Records: append([]Record{{}}, records...), ExpireAt: 300 * minute}})
	require.Equal(t, Result{Refusal: Invalid, Err: "the record is of an unknown kind", Refused: 1, Skipped: 1}, r)
	require.Equal(t, "b", to.view().Silences["1"].Owner, "a restore changes nothing")
	require.Equal(t, 300*minute, to.view().Posted[firing("a", "A").ID()].EndsAt)

	to.do(Command{Import: &Import{Records: records, Mirror: true}})
	standby := to.view()
	require.ElementsMatch(t, records, standby.Records())
	to.do(Command{Import: &Import{Remove: records, Mirror: true}})
	require.Empty(t, to.snapshot())
}

// The budgets keep a snapshot below the limit of the Raft group only if sizes are upper limits.
func TestSizesCoverTheEncoding(t *testing.T) {
	const n = math.MinInt64
	for _, text := range []string{"x", strings.Repeat("\"\\\n\x01\u2028<&é", 100)} {
		ls := model.LabelSet{"a": model.LabelValue(text), model.LabelName(text): "b"}
		set := Set{1, 2, 3, math.MaxUint64}
		for _, r := range []interface{ Size() int }{
			&Alert{text, text, ls, ls, text, ls, n, n, true, n, n},
			&Silence{text, text, []series.KeptMatcher{{Name: text, Value: text}}, n, n, n, text, text, ls, math.MaxUint64, -1},
			&Entry{math.MaxUint64, n, set, set, nil, 0, []byte(text)},
			&Entry{math.MaxUint64, n, set, set, set, math.MaxUint64, []byte(text)},
			&Notification{math.MaxUint64, n, text, text, ls, set, set, text},
		} {
			require.Less(t, len(encode(r)), r.Size(), "%T", r)
		}
	}
}

// A node that restores a snapshot at any moment stays the same as one that applies all commands.
func TestReplicasAgree(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	m, restarted := newMachine(t), newMachine(t)
	for i := range 400 {
		m.version = version + i*guardedVersion/400
		restarted.version = m.version
		owner, id := []string{"", "a", "b"}[rng.IntN(3)], fmt.Sprint(rng.IntN(i+1))
		a, s, kind := firing(owner, fmt.Sprint(rng.IntN(5))), silenceOf(owner, fmt.Sprint(i)), rng.IntN(8)
		s.RegexBytes, s.Alert, s.EndsAt = rng.IntN(500_000), a.ID(), m.now+10*minute
		require.NoError(t, restarted.Restore(restarted.snapshot()))
		var results []Result
		for _, each := range []*machine{m, restarted} {
			each.now += minute / 4
			results = append(results, []func() Result{
				func() Result { return each.post(a) },
				func() Result { return each.post(ended(a, each.now)) },
				func() Result { return each.silence(s, "") },
				func() Result { return each.silence(s, id) },
				func() Result { return each.do(Command{ExpireSilence: &SilenceRef{id, owner}}) },
				func() Result { return each.step(Step{Expire: []AlertRef{{a.ID(), a.EndsAt}}}) },
				func() Result {
					known := cmp.Or(each.view().Posted[a.ID()], a)
					return each.step(Step{Forget: []AlertRef{{a.ID(), known.EndsAt}}})
				},
				func() Result {
					return each.step(Step{History: []*Notification{{Key: a.ID(), At: each.now, Err: owner}}})
				},
			}[kind]())
		}
		require.Equal(t, results[0], results[1])
		require.Equal(t, string(m.snapshot()), string(restarted.snapshot()))
	}
}

// The fixture has commands, and in its last line the snapshot after them.
func fixture(t testing.TB) [][]byte {
	text, err := os.ReadFile("testdata/v1/state.jsonl")
	require.NoError(t, err)
	return bytes.Split(bytes.TrimSpace(text), []byte("\n"))
}

func TestVersion1(t *testing.T) {
	m, lines := newMachine(t), fixture(t)
	want := lines[len(lines)-1]
	for _, command := range lines[:len(lines)-1] {
		require.NotContains(t, string(m.Apply(command)), "refusal")
	}
	require.Equal(t, string(want), string(m.snapshot()))

	require.ErrorContains(t, m.Reads([]byte(`{"version":4}`)), "version 4")
	for _, bad := range []string{`{"version":2}`, `{}`, `{"version":1,"log":[null]}`, `{"version":1,"log":[{"firing":"AAAA"}]}`, `{"version":1`} {
		require.Error(t, m.Restore([]byte(bad)), bad)
	}
	require.Equal(t, string(want), string(m.snapshot()))
}

func FuzzState(f *testing.F) {
	lines := fixture(f)
	for _, line := range lines {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, restored := newMachine(t), newMachine(t)
		if m.Restore(b) != nil {
			require.NoError(t, m.Restore(lines[len(lines)-1]))
		}
		_, err := DecodeResult(m.Apply(b))
		require.NoError(t, err)
		require.NoError(t, restored.Restore(m.snapshot()))
		require.Equal(t, m.snapshot(), restored.snapshot())
		if r, err := DecodeRecord(b); err == nil {
			require.NotEmpty(t, r.Key())
		}
	})
}

// The previous release ignores the condition, so its commands must too.
func TestConditionNeedsItsVersion(t *testing.T) {
	for commandVersion, want := range map[int]Refusal{fairVersion: "", guardedVersion: Conflict} {
		m := newMachine(t)
		m.version = commandVersion
		m.silence(silenceOf("", "1"), "")
		outdated := &SetSilence{Silence: silenceOf("", "2"), Replaces: "1", IfUpdatedAt: m.now - 1}
		require.Equal(t, want, m.do(Command{SetSilence: outdated}).Refusal)
	}
}
