package merge

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Tests count minutes from the fork. Repeats and rule results have multiples of interval.
const (
	minute   = int64(time.Minute / time.Millisecond)
	interval = 4 * minute
)

var (
	group = grouping.Of(map[string]string{"job": "j"})
	// forkTime is two days before the clock of a bubble begins.
	forkTime = time.Date(1999, 12, 30, 0, 0, 0, 0, time.UTC).UnixMilli() + grouping.Phase(group.Hash(), interval)

	pushed   = series.FromStrings("__name__", "pushed", "job", "j")
	recorded = series.FromStrings("__name__", "recorded")
	alerts   = series.FromStrings("__name__", "ALERTS", "alertname", "Down")
	paired   = series.FromStrings("__name__", "up", "cluster", "eu")
	ordinary = series.FromStrings("__name__", "up", "cluster", "us")
)

func at(minutes int64) int64 { return forkTime + minutes*minute }

// parse reads samples such as "1=10 5=stale".
func parse(t *testing.T, text string) (h history) {
	for field := range strings.FieldsSeq(text) {
		when, what, _ := strings.Cut(field, "=")
		minutes, err := strconv.ParseInt(when, 10, 64)
		require.NoError(t, err)
		v := math.Float64frombits(value.StaleNaN)
		if what != "stale" {
			v, err = strconv.ParseFloat(what, 64)
			require.NoError(t, err)
		}
		h = append(h, series.Sample{T: at(minutes), V: v})
	}
	return h
}

func (h history) String() string {
	var fields []string
	for _, s := range h {
		v := fmt.Sprint(s.V)
		if s.Stale() {
			v = "stale"
		} else if s.H != nil {
			v = fmt.Sprint(s.H.Count)
		}
		fields = append(fields, fmt.Sprintf("%d=%s", (s.T-forkTime)/minute, v))
	}
	return strings.Join(fields, " ")
}

// site has a Merger, and stores one series in memory.
type site struct {
	*Merger
	t           *testing.T
	stored      chunk.Series
	profile     Profile
	deletions   []catalog.Deletion
	corrections int
}

func listOf(members ...series.Fingerprint) []byte {
	return grouping.List{Common: series.Labels(group), Stay: members}.Append(nil)
}

func newSite(t *testing.T, wins bool, ls series.Labels, h history) *site {
	lists, _, err := grouping.OpenFile(vfs.NewMem(), "")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, lists.Close()) })
	require.NoError(t, lists.Put(t.Context(), group, listOf(pushed.Fingerprint())))

	s := &site{t: t, stored: chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}}
	s.stored.Chunks, err = h.encode()
	require.NoError(t, err)
	s.profile = Profile{
		PushInterval: interval, PairLabel: "cluster", Pairs: []string{"eu"},
		RuleGroups: []RuleGroup{{Interval: interval, Phase: forkTime, Since: 1, Records: []string{"recorded"}, Alerts: []string{"Down"}}},
	}

	state := &State{}
	s.Merger = New(Options{
		Standby: !wins, Lists: lists, State: state, Logger: slog.New(slog.DiscardHandler),
		Store: feed.Store{Read: s.read, Active: func() int { return 1 }}, Import: s.store, Correct: s.correct,
		Describe:  func() Profile { return s.profile },
		Deletions: func() []catalog.Deletion { return s.deletions },
		Propose:   func(_ context.Context, _ string, command []byte) ([]byte, error) { return state.Apply(command), nil },
	})
	return s
}

func (s *site) batch(span series.Span) []chunk.Series {
	chunks, err := chunk.Clip(s.stored.Chunks, span.Mint, span.Maxt)
	require.NoError(s.t, err)
	if len(chunks) == 0 {
		return nil
	}
	return []chunk.Series{{Fingerprint: s.stored.Fingerprint, Labels: s.stored.Labels, Chunks: chunks}}
}

func (s *site) read(_ context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
	if !shards.Has(s.stored.Fingerprint) {
		return chunk.SetOf(nil), nil, nil
	}
	return chunk.SetOf(s.batch(series.Span{Mint: mint, Maxt: maxt})), nil, nil
}

func (s *site) store(_ context.Context, all []chunk.Series) error {
	for _, one := range all {
		s.stored.Chunks = chunk.JoinSorted(s.stored.Chunks, one.Chunks)
	}
	return nil
}

func (s *site) correct(_ context.Context, _ series.Span, encoded []byte) error {
	paused, _ := s.opts.State.Paused()
	require.True(s.t, paused || s.opts.Standby, "a primary corrects only during a pause")
	corrections, err := chunk.DecodeCorrections(encoded)
	require.NoError(s.t, err)
	s.corrections += len(corrections)
	s.stored.Chunks, err = corrections.Apply(s.stored)
	return err
}

func (s *site) history() history {
	h, err := decode(nil, s.stored.Chunks, series.Always())
	require.NoError(s.t, err)
	return h
}

func (s *site) mergeSlot(other *site, slot series.Span) error {
	f := Fork{Since: forkTime, Wins: !s.opts.Standby, Other: other.Profile()}
	of := feed.TimeRange{Span: slot, Partitions: partitionOf(s.stored.Fingerprint)}
	if err := s.Merge(s.t.Context(), f, of, other.batch(slot)); err != nil {
		return err
	}
	return s.Finish(s.t.Context(), f, of)
}

// slots are the hours in which tests have samples after the fork.
func slots() (all []series.Span) {
	for hour := range int64(4) {
		all = append(all, series.Span{Mint: at(60 * hour), Maxt: at(60*(hour+1)) - 1})
	}
	return all
}

// passSlots begin before the fork, as a pass does.
func passSlots() []series.Span {
	return append([]series.Span{{Mint: forkTime - LateResults, Maxt: forkTime - 1}}, slots()...)
}

func (s *site) pass(other *site) {
	for _, slot := range passSlots() {
		require.NoError(s.t, s.mergeSlot(other, slot))
	}
}

// follow copies everything, as a standby does.
func (s *site) follow(other *site) {
	require.NoError(s.t, s.store(s.t.Context(), other.batch(series.Always())))
}

// importFrom sends the newest slot first, as the command does.
func (s *site) importFrom(other *site) {
	for _, slot := range slices.Backward(slots()) {
		batch := other.batch(slot)
		stored, err := s.Import(s.t.Context(), forkTime, batch)
		require.NoError(s.t, err)
		require.Equal(s.t, batch != nil, stored)
	}
}

// orders are the ways in which the passes can meet. The loser always has the last one.
var orders = map[string]func(winner, loser *site){
	"winner first": func(winner, loser *site) {
		winner.pass(loser)
		loser.pass(winner)
	},
	"loser first": func(winner, loser *site) {
		loser.pass(winner)
		loser.follow(winner)
		winner.pass(loser)
		loser.follow(winner)
		loser.pass(winner)
	},
	"at once": func(winner, loser *site) {
		for _, slot := range passSlots() {
			before := *loser
			require.NoError(loser.t, loser.mergeSlot(winner, slot))
			require.NoError(winner.t, winner.mergeSlot(&before, slot))
		}
		loser.pass(winner)
	},
}
