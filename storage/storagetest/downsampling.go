package storagetest

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A store for RunDownsampling keeps all samples for KeepRaw, windows of 5 minutes for KeepMinutes, and windows of an hour for KeepHours.
const (
	KeepRaw     = 2 * 24 * time.Hour
	KeepMinutes = 20 * 24 * time.Hour
	KeepHours   = 60 * 24 * time.Hour
)

const (
	day        = 24 * hour
	fiveMinute = 300_000
	// downsampleAfter is how long after the end of the retention a day is downsampled.
	downsampleAfter = day
	// idle is how long the store is idle before the time given to Maintain.
	idle = 16 * hour
	// latest is how old late samples are at most: not so old that the next step of the clock takes them beyond KeepHours.
	latest = 40 * day
)

// Downsampling is a Store that keeps old days as windows.
type Downsampling interface {
	Store
	// Maintain does all that is due at a time, and in the 16 hours before it: days that get late samples wait for more.
	Maintain(ctx context.Context, now time.Time) error
}

// RunDownsampling compares a store that keeps old days as windows with the oracle, by random operations over months. The arguments are
// those of Run.
func RunDownsampling(t *testing.T, open func(t *testing.T, dir string) Downsampling) {
	const seeds uint64 = 8
	for seed := range seeds {
		t.Run(fmt.Sprintf("random operations %d", seed), func(t *testing.T) {
			s := &downsamplingSuite{
				suite: &suite{
					t: t, r: rand.New(rand.NewPCG(seed, 7)), dir: t.TempDir(), oracle: NewOracle(),
					open: func(t *testing.T, dir string) Store { return open(t, dir) },
				},
				now: Base - Base%day + day + 20*hour, held: map[string]samples{}, torn: map[string]samples{},
			}
			s.run()
		})
	}
}

// downsamplingSuite is a suite for a store that downsamples. The oracle has the samples that were not downsampled yet, and held those from which windows
// were made. Of windows that are told to join others, the one with more samples may count alone: see joins. Then the suite looks at
// which of them the store has kept, and goes on from there.
type downsamplingSuite struct {
	*suite
	now    int64
	folded int64              // Days up to this time are downsampled.
	held   map[string]samples // By label bytes.
	torn   map[string]samples // What is left of windows that a deletion has touched, if the store has kept their samples.
}

// samples are those of a series by time.
type samples map[int64]series.Sample

// in returns the samples in a range, sorted by time.
func (s samples) in(mint, maxt int64) []series.Sample {
	var out []series.Sample
	for t, x := range s {
		if mint <= t && t <= maxt {
			out = append(out, x)
		}
	}
	slices.SortFunc(out, func(a, b series.Sample) int { return int(a.T - b.T) })
	return out
}

func (s *downsamplingSuite) run() {
	s.store = s.open(s.t, s.dir)
	defer func() {
		if s.t.Failed() {
			s.t.Logf("operations:\n%s", strings.Join(s.history, "\n"))
		}
		require.NoError(s.t, s.store.Close())
	}()
	for range steps {
		switch n := s.r.IntN(100); {
		case n < 50:
			s.append()
		case n < 60:
			s.flush()
		case n < 67:
			s.reopen()
		case n < 72:
			s.delete()
		case n < 86:
			s.query()
		default:
			s.pass()
		}
	}
	s.pass()
	s.reopen()
	s.everything(nothing)
}

// width returns the width of the windows at a time: that of the whole month.
func (s *downsamplingSuite) width(t int64) int64 {
	if s.now-month(t, 1) > KeepMinutes.Milliseconds()+downsampleAfter {
		return hour
	}
	return fiveMinute
}

// month returns the start of the n-th month (UTC) after that which has t.
func month(t int64, n int) int64 {
	y, m, _ := time.UnixMilli(t).UTC().Date()
	return time.Date(y, m+time.Month(n), 1, 0, 0, 0, 0, time.UTC).UnixMilli()
}

// append writes runs of samples, most of them new, some of them late.
func (s *downsamplingSuite) append() {
	batch := map[*testSeries][]series.Sample{}
	var order []*testSeries
	for range 1 + s.r.IntN(10) {
		x := s.some()
		if _, ok := batch[x]; ok {
			continue
		}
		if len(x.sent) == 0 {
			x.gen.kind = []int{0, 2, 2, 3, 4, 6, 7, 8}[s.r.IntN(8)] // Without start timestamps.
		}
		n, step := 1+s.r.Int64N(1<<s.r.IntN(10)), []int64{1000, 5000, 15_000, 15_000, 60_000, 7 * 60_000}[s.r.IntN(6)]
		age := s.r.Int64N(12 * hour)
		if s.r.IntN(3) == 0 {
			age = s.now - s.sometime()
		}
		for at := s.now - age; n > 0 && at <= s.now; at, n = at+step, n-1 {
			t := at
			if x.gen.jitter > 0 {
				t = max(at-s.r.Int64N(x.gen.jitter), Base)
			}
			sample := s.sample(x, t)
			batch[x] = append(batch[x], sample)
		}
		x.sent = append(x.sent, batch[x][0])
		order = append(order, x)
		s.note("append to %s: %d samples each %d ms from %s", x.labels, len(batch[x]), step, at(s.now-age))
	}
	s.write(order, batch)
}

func at(t int64) string { return time.UnixMilli(t).UTC().Format("01-02 15:04:05.000") }

// some returns a series. There are few, so that their samples meet.
func (s *downsamplingSuite) some() *testSeries {
	if len(s.series) < 15 {
		return s.pick()
	}
	return s.series[s.r.IntN(len(s.series))]
}

// sometime returns a time not too long ago, mostly one around which there are samples.
func (s *downsamplingSuite) sometime() int64 {
	t := s.now - s.r.Int64N(latest)
	if len(s.series) > 0 && s.r.IntN(4) > 0 {
		if x := s.some(); len(x.sent) > 0 {
			t = x.sent[s.r.IntN(len(x.sent))].T + s.r.Int64N(hour) - hour/2
		}
	}
	return min(max(t, s.now-latest, Base), s.now)
}

func (s *downsamplingSuite) sample(x *testSeries, t int64) series.Sample {
	sample := series.Sample{T: t}
	switch x.gen.kind {
	case 0:
		sample.V = x.gen.v
	case 2: // A counter that is reset once a day.
		sample.V = float64(t / 1000 % 86_000 * 7)
	case 3:
		sample.V = math.Round(s.r.NormFloat64()*1e4) / 100
	case 4:
		if sample.V = oddValues[s.r.IntN(len(oddValues))]; sample.V == math.MaxFloat64 { // A sum of these is infinite or not, by the order.
			sample.V = math.Pi
		}
	default:
		x.gen.histogram(s.r, &sample)
		return sample
	}
	if s.r.IntN(50) == 0 {
		sample.V = oddValues[7]
	}
	return sample
}

// pass lets time pass, and has the store do what is due.
func (s *downsamplingSuite) pass() {
	s.now += (1 + s.r.Int64N(10)) * day
	s.note("maintain at %s", at(s.now))
	require.NoError(s.t, s.store.(Downsampling).Maintain(context.Background(), time.UnixMilli(s.now)))
	s.folded = s.now - KeepRaw.Milliseconds() - downsampleAfter
	s.folded -= s.folded % day
	s.expire()
	s.everything(folded)
	s.wholeDays()
}

// expire forgets months that the store has dropped. It has to if all of their windows are too old, and must not if one is not. A
// deleted window counts until its space is freed.
func (s *downsamplingSuite) expire() {
	last := s.now - KeepHours.Milliseconds()
	for from := month(Base, 0); from < last; from = month(from, 1) {
		newest := int64(-1)
		for _, held := range s.held {
			for t := range held {
				if from <= t && t < month(from, 1) {
					newest = max(newest, t)
				}
			}
		}
		if newest < 0 || newest >= last {
			continue
		}
		if len(collect(s.t, s.store, series.Selector{Mint: from, Maxt: newest})) > 0 {
			require.True(s.t, newest >= last-idle || s.deleted && month(from, 1) > last, "windows up to %s are kept at %s", at(newest), at(s.now))
			continue
		}
		for _, held := range s.held {
			for t := range held {
				if from <= t && t <= newest {
					delete(held, t)
				}
			}
		}
	}
}

// delete deletes samples. Of downsampled days it takes each window that it touches, if there are windows.
func (s *downsamplingSuite) delete() {
	mint := s.sometime()
	maxt := mint + s.r.Int64N(1<<(10+s.r.IntN(20)))
	ms := randomMatchers(s.r)
	s.note("delete %s to %s of %v", at(mint), at(maxt), ms)
	require.NoError(s.t, s.store.Delete(context.Background(), mint, maxt, ms...))
	require.NoError(s.t, s.oracle.Delete(context.Background(), mint, maxt, ms...))
	s.deleted = true
	for name, held := range s.held {
		if !matches(series.Labels(name), ms) {
			continue
		}
		torn := samples{}
		for t, x := range held {
			from, to := window(t, s.width(t))
			switch {
			case mint <= t && t <= maxt:
				delete(held, t)
			case x.Kind() == series.Float && from <= maxt && to >= mint:
				delete(held, t)
				torn[t] = x
			}
		}
		s.torn[name] = torn
	}
	s.everything(deleted)
	clear(s.torn)
}

func (s *downsamplingSuite) query() {
	sel := series.Selector{Matchers: randomMatchers(s.r), Mint: s.sometime()}
	sel.Maxt = min(sel.Mint+s.r.Int64N(1<<(10+s.r.IntN(22))), month(sel.Mint, 1)-1)
	s.note("select %s to %s of %v", at(sel.Mint), at(sel.Maxt), sel.Matchers)
	s.check(sel, nothing)
}

// change is what the store has done since the last comparison, of which the result may be one of several.
type change uint8

const (
	nothing change = iota
	deleted
	folded
)

// everything compares all months.
func (s *downsamplingSuite) everything(after change) {
	for from := month(Base, 0); from <= s.now; from = month(from, 1) {
		s.check(series.Selector{Mint: from, Maxt: month(from, 1) - 1}, after)
	}
}

// check compares a part of a month.
func (s *downsamplingSuite) check(sel series.Selector, after change) {
	s.t.Helper()
	set, err := s.store.Select(context.Background(), sel)
	require.NoError(s.t, err)
	found := map[string][]chunk.Chunk{}
	for set.Next() {
		found[string(set.At().Labels)] = slices.Clone(set.At().Chunks)
	}
	require.NoError(s.t, set.Err())
	for _, x := range s.series {
		if matches(x.labels, sel.Matchers) {
			s.checkSeries(x, found[string(x.labels)], sel, after)
			delete(found, string(x.labels))
		}
	}
	require.Empty(s.t, found)
	require.NoError(s.t, set.Close())
}

func (s *downsamplingSuite) checkSeries(x *testSeries, chunks []chunk.Chunk, sel series.Selector, after change) {
	s.t.Helper()
	name := string(x.labels)
	var old, raw []chunk.Chunk
	for _, c := range chunks {
		if c.MinT >= s.folded {
			raw = append(raw, c)
			continue
		}
		old = append(old, c)
		if c.Enc == chunk.Windows {
			require.Equal(s.t, s.width(c.MinT), c.Width(), "windows of %s from %s to %s", x.labels, at(c.MinT), at(c.MaxT))
		}
	}
	fresh := sel
	fresh.Mint = max(sel.Mint, s.folded)
	s.compareSamples(selected{x.labels, s.oracle.samples(name, fresh)}, selected{x.labels, read(s.t, raw, fresh.Mint, sel.Maxt)})
	if x.gen.kind > 5 {
		s.checkHistograms(x, old, sel, after)
		return
	}
	width := s.width(sel.Mint)
	got := summaries(s.t, old, width)
	late := samples(s.oracle.mu.series[name])
	for _, from := range s.windows(sel, width, s.held[name], s.torn[name], late, got) {
		_, to := window(from, width)
		held, rest := s.held[name].in(from, to), s.torn[name].in(from, to)
		may := joins(held, late.in(from, to), width)
		whole := len(may)
		if len(rest) > 0 {
			held = union(held, rest)
			may = append(may, joins(held, late.in(from, to), width)...)
		}
		i := slices.IndexFunc(may, func(all []series.Sample) bool { return summarize(all).equal(got[from]) })
		switch {
		case i < 0:
			s.t.Fatalf("window of %s from %s to %s: got %+v, want one of %+v", x.labels, at(from), at(to), got[from], summarizeAll(may))
		case after == folded:
			s.settle(name, from, to, may[i])
		case after == deleted && i >= whole:
			for _, x := range rest {
				s.held[name][x.T] = x
			}
		}
	}
}

// settle says that the store has made a window of some samples.
func (s *downsamplingSuite) settle(name string, from, to int64, all []series.Sample) {
	if s.held[name] == nil {
		s.held[name] = samples{}
	}
	for _, of := range []samples{s.held[name], s.oracle.mu.series[name]} {
		for t := range of {
			if from <= t && t <= to {
				delete(of, t)
			}
		}
	}
	for _, x := range all {
		s.held[name][x.T] = x
	}
}

// windows returns the starts of the windows of downsampled days that lie in the range of a selection and have samples.
func (s *downsamplingSuite) windows(sel series.Selector, width int64, held, torn, late samples, got map[int64]summary) []int64 {
	seen := map[int64]bool{}
	see := func(t int64) {
		if from, to := window(t, width); from >= sel.Mint && to <= min(sel.Maxt, s.folded-1) {
			seen[from] = true
		}
	}
	for _, of := range []samples{held, torn, late} {
		for t := range of {
			see(t)
		}
	}
	for from := range got {
		see(from)
	}
	var all []int64
	for from := range seen {
		all = append(all, from)
	}
	slices.Sort(all)
	return all
}

// checkHistograms compares the histograms of downsampled days: of each window the first and the last one are kept, stale markers, and both
// sides of a counter reset. Late samples may have been downsampled before they join the others.
func (s *downsamplingSuite) checkHistograms(x *testSeries, chunks []chunk.Chunk, sel series.Selector, after change) {
	s.t.Helper()
	maxt := min(sel.Maxt, s.folded-1)
	chunks, err := chunk.Settle(chunks)
	require.NoError(s.t, err)
	got := read(s.t, chunks, sel.Mint, maxt)
	held, late := s.held[string(x.labels)], samples(s.oracle.mu.series[string(x.labels)])
	all := union(held.in(sel.Mint, maxt), late.in(sel.Mint, maxt))
	isReset := func(before, x series.Sample) bool {
		_, a := late[before.T]
		_, b := late[x.T]
		return a == b && isReset(before, x)
	}
	rest := got
	for i, sample := range all {
		if len(rest) > 0 && rest[0].T == sample.T {
			require.Zero(s.t, series.CompareValues(sample, rest[0]), "%s at %s is %+v, should be %+v", x.labels, at(sample.T), rest[0], sample)
			rest = rest[1:]
			continue
		}
		from, to := window(sample.T, s.width(sample.T))
		inside := i > 0 && all[i-1].T >= from && i+1 < len(all) && all[i+1].T <= to
		if inside && !sample.Stale() && !isReset(all[i-1], sample) && !isReset(sample, all[i+1]) || from < sel.Mint || to > sel.Maxt {
			continue
		}
		s.t.Fatalf("%s: histogram at %s is missing", x.labels, at(sample.T))
	}
	require.Empty(s.t, rest, "%s", x.labels)
	if after == folded && len(all) > 0 {
		s.settle(string(x.labels), sel.Mint, maxt, got)
	}
}

// wholeDays compares windows of a day. All samples of downsampled days are in windows.
func (s *downsamplingSuite) wholeDays() {
	set, err := s.store.Select(context.Background(), series.Selector{Mint: Base - day, Maxt: s.folded - 1, Days: true})
	require.NoError(s.t, err)
	found := map[string]map[int64]summary{}
	for set.Next() {
		if it := chunk.NewIterator(set.At().Chunks); it.Next() == chunkenc.ValFloat {
			found[string(set.At().Labels)] = summaries(s.t, set.At().Chunks, day)
		}
	}
	require.NoError(s.t, set.Err())
	require.NoError(s.t, set.Close())
	for _, x := range s.series {
		if x.gen.kind > 5 {
			continue
		}
		got := found[string(x.labels)]
		for _, from := range s.windows(series.Selector{Mint: Base - day, Maxt: s.now}, day, s.held[string(x.labels)], nil, nil, got) {
			_, to := window(from, day)
			if want := summarize(s.held[string(x.labels)].in(from, to)); !want.equal(got[from]) {
				s.t.Fatalf("%s from %s to %s: got %+v, want %+v", x.labels, at(from), at(to), got[from], want)
			}
		}
	}
}

func read(t *testing.T, chunks []chunk.Chunk, mint, maxt int64) (all []series.Sample) {
	t.Helper()
	it := chunk.NewIterator(chunks)
	for typ := it.Seek(mint); typ != chunkenc.ValNone && it.AtT() <= maxt; typ = it.Next() {
		all = append(all, it.Sample())
	}
	require.NoError(t, it.Err())
	return all
}
