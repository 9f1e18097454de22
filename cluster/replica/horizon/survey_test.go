package horizon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
)

var self, other = placement.NodeID{1}, placement.NodeID{2}

func days(n int64) int64 { return n * day.Milliseconds() }

// newSurvey returns the survey of a node that has dropped the days before the 20th, although its retention begins on the 5th.
func newSurvey(t testing.TB, of *announcement, alive bool) *survey {
	p, err := placement.Bootstrap(2, 2, []placement.Node{{ID: self, Weight: 1}, {ID: other, Weight: 1}})
	require.NoError(t, err)
	s := &survey{
		self: self, placement: p, holders: holdersOf(p), retained: days(5),
		alive:     func(id placement.NodeID) bool { return id == self || alive },
		announced: map[placement.NodeID]*announcement{self: {record{Before: days(20)}, days(20)}},
	}
	if of != nil {
		s.announced[other] = of
	}
	return s
}

func TestHorizonLastsWhileOlderSamplesMayExist(t *testing.T) {
	since := func(day int64) *announcement { return &announcement{record{Before: none}, days(day)} }
	for name, c := range map[string]struct {
		other   *announcement
		alive   bool
		gapFrom int64 // the day; 0 means no gap
		horizon int64
	}{
		"the other has older days":         {since(10), true, 10, days(20)},
		"it keeps them for longer":         {since(1), true, 1, days(20)},
		"it has dropped them too":          {since(20), true, 0, none},
		"it is down, with expired days":    {since(1), false, 5, days(20)},
		"it is down, and had dropped them": {since(20), false, 0, days(20)},
		"nothing is known of it":           {nil, false, 5, days(20)},
	} {
		s := newSurvey(t, c.other, c.alive)
		var want []placement.Gap
		if c.gapFrom != 0 {
			want = []placement.Gap{{Node: self, Mint: days(c.gapFrom), Maxt: days(20) - 1, Kind: placement.Expired}}
		}
		require.Equal(t, want, s.gaps(), name)
		require.Equal(t, c.horizon, s.next(s.announced[self].record).Before, name)
	}
}

// This node has copied its shards from the start of the retention on day 5, but one of the chunks began on day 1.
func TestNodeThatIsDownHasNoExpiredSamples(t *testing.T) {
	for name, c := range map[string]struct {
		other               *announcement
		alive, unsureOfDate bool
		hasGap              bool
	}{
		"it was shut down":        {hasGap: true},
		"it has crashed":          {other: &announcement{record{Before: none}, days(1)}, hasGap: true},
		"it is alive":             {other: &announcement{record{Before: none}, days(1)}, alive: true},
		"the date is unconfirmed": {unsureOfDate: true},
	} {
		s := newSurvey(t, c.other, c.alive)
		s.announced[self], s.unsureOfDate = &announcement{record{Before: days(5)}, days(1)}, c.unsureOfDate

		expired := series.Span{Mint: days(1), Maxt: days(5) - 1}
		want := []placement.Gap{{Node: self, Span: expired, Kind: placement.Expired}}
		if c.hasGap {
			want = append(want, placement.Gap{Node: other, Span: expired, Kind: placement.Expired})
		}
		require.ElementsMatch(t, want, s.gaps(), name)
	}
}

func TestHorizonOutlastsTheFirstAnnouncement(t *testing.T) {
	s := newSurvey(t, &announcement{record{Before: none}, days(20)}, true)
	s.settling, s.recentOldest = true, days(10)
	require.Equal(t, days(20), s.next(s.announced[self].record).Before)

	gap := placement.Gap{Node: self, Mint: days(10), Maxt: days(20) - 1, Kind: placement.Expired}
	require.Equal(t, []placement.Gap{gap}, s.gaps(), "this node would be read as if it were whole")
}

func TestLossesMerge(t *testing.T) {
	first := loss{cut{bitmapOf(1), 100}, 7}
	second := loss{cut{bitmapOf(9), 200}, 8}
	noticedLate := loss{cut{bitmapOf(9), 900}, 8}
	for _, order := range [][]loss{{first, second, noticedLate}, {noticedLate, second, first}} {
		var r record
		for _, l := range order {
			r.mergeLoss(l, 0)
		}
		require.Equal(t, loss{cut{bitmapOf(1, 9), 200}, 8}, r.Loss)
	}

	r := record{Loss: first}
	r.mergeLoss(loss{}, first.Epoch)
	r.mergeLoss(first, 0)
	require.Zero(t, r.Loss, "an acknowledged loss stays so")
	r.mergeLoss(second, 0)
	require.Equal(t, second, r.Loss)
}

const exampleEntry = `{"version":1,"before":1,"copied":{"shards":"Aw==","before":2},"loss":{"shards":"gA==","before":3,"epoch":41},"acknowledged":17,"oldest":0}`

func TestFormat(t *testing.T) {
	want := &announcement{Version: 1, Before: 1, Copied: cut{bitmapOf(0, 1), 2}, Loss: loss{cut{bitmapOf(7), 3}, 41}, Acknowledged: 17}
	require.Equal(t, want, decodeAnnouncement([]byte(exampleEntry)))
	require.JSONEq(t, exampleEntry, string(durable.Encode(want)))
	require.Nil(t, decodeAnnouncement([]byte(`{"version":2}`)))
}

func FuzzAnnouncement(f *testing.F) {
	f.Add([]byte(exampleEntry))
	f.Fuzz(func(t *testing.T, value []byte) {
		for _, g := range newSurvey(t, decodeAnnouncement(value), true).gaps() {
			require.LessOrEqual(t, g.Mint, g.Maxt)
		}
	})
}

func TestRemovingTheLastCopyUnderASizeLimit(t *testing.T) {
	for oldestDay, isLoss := range map[int64]bool{20: false, 19: true, 18: true} {
		s := newSurvey(t, &announcement{record{Before: days(oldestDay)}, days(oldestDay)}, false)
		tracker := &Tracker{opts: Options{SizeLimited: true}}
		tracker.mu.last = s
		tracker.Removed(other, s.placement, 7)
		require.Equal(t, isLoss, tracker.mu.record.Loss.Before == days(20), "the removed node began on day %d", oldestDay)
	}
}
