package push

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Series that every group has, as in a Pushgateway.
const (
	pushTime    = "push_time_seconds"
	failureTime = "push_failure_time_seconds"
)

// group is what was pushed for one Group and is stored again until it ends. All but its first fields belong to whose turn it is.
//
//	push ──► read ──► shape: which member each sample is of ──► batch ──► appended? ──► commit: values, new members, those that end
//
// Until a batch is appended nothing changes but that members are added, which rollback takes out.
type group struct {
	key    groups.Group
	hash   uint64
	hasher *ingest.Hasher

	holds       []series.Fingerprint // its series as Gateway.overlaps knows them, sorted; guarded by the lock there
	overlapping atomic.Int32         // how many of them other groups have too

	turn turn
	gone bool // it was taken out of the gateway: look there anew
	// list is set as long as the group's series were not looked for in storage.
	list  []byte
	epoch uint64 // see Gateway.epoch

	// storedView is set while the series have new labels under which they are not stored yet. It is the view before.
	storedView *view

	// scope is that of the user who pushed last. All members are in it, as they were pushed and as they are stored.
	scope *scope.Scope
	// unloaded has the types and help texts of a group with a scope while it is reloaded, since storage does not have them.
	unloaded map[string]kind
	// unreadableSince is when its values first failed to load; it is zero once they have loaded.
	unreadableSince time.Time

	view *view
	// dropped counts the series that each rule of the view drops, while a push is read; otherwise it is nil. lastDropped
	// has them for the last push under this view. Those that the view's job drops are under relabeling.Kept.
	dropped, lastDropped map[int]int
	members              []*member // in the order in which they came
	fresh                []member  // room for more
	families             map[string]*family
	kinds                int // counts changes of types of families
	pushes               uint32
	pushed               int64 // when the last push was taken
	failed               int64 // when one was refused last; 0: never
	newest               int64 // timestamp
	acked                int64 // when this node last finished storing a push
	marked               bool  // some members may be superseded
	unlisted             bool  // the list on disk is another than that of the members
	closing              bool  // some members may have an end

	reading *reading // nil while nobody pushes
	// unconfirmed has the samples of the last push that has missed its quorum, until they are stored. It is usually nil.
	unconfirmed *exposition.Batch

	plain  bool    // It is never packed.
	packed *packed // has all of the members and families, unless nil
	alike  int     // pushes in a row that were like the one before
	wanted int     // of these before the group is packed
}

// turn is held while samples of a group are appended, so that these come in the order of their times. It is a channel rather than a mutex
// since that takes a while, and who waits may give up.
type turn chan struct{}

func (t turn) take(ctx context.Context) error {
	if t.try() { // As nearly always; Done would allocate.
		return nil
	}
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await is take for a push, which does not wait for longer than one may take to be stored: clients time out and push again, and the server need
// not notice that they left.
func (t turn) await(ctx context.Context) error {
	if t.try() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTime)
	defer cancel()
	return t.take(ctx)
}

func (t turn) try() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t turn) end() { <-t }

// member is a series of a group.
type member struct {
	series *exposition.Series // as it is stored
	pushed *exposition.Series // as it was pushed, with the group's labels
	family *family
	native *native // nil: it is a float

	value  float64
	stored int64  // its newest timestamp; 0: none yet
	ends   int64  // timestamp of its stale marker, unless it is pushed until then; 0: it goes on
	last   uint32 // push that had it
	from   int32  // see packed
	shared bool   // it was left out by one push and pushed by another: on disk it never counts as one that ends
	found  bool   // in storage, so that pushed is a guess
	// superseded is set if another group has a newer push of the series, and repeats it.
	superseded bool
}

// native is the value of a native histogram: one of the two.
type native struct {
	h  *histogram.Histogram
	fh *histogram.FloatHistogram
}

// shape says what the samples of a text are of.
type shape struct {
	dropped  map[int]int // samples, by the rule of the view that drops them
	order    []*member   // of its floats, then of its histograms; nil: not stored
	floats   int
	added    []addedMember
	families []*family
	replaces bool // all other series: it was put rather than posted
	kinds    int  // when it was checked
	moment   *moment
}

// addedMember is a series that the text lacks; its value is that of another sample of the text, or 0 for a like of -1.
type addedMember struct {
	*member
	like int
}

// newGroup makes one without series.
func newGroup(g groups.Group, h *ingest.Hasher, v *view) *group {
	return &group{key: g, turn: make(turn, 1), hash: g.Hash(), hasher: h, view: v, families: map[string]*family{}}
}

// time returns the timestamp for what happens now: later than all before, unless the clock was set back by more than the interval
// of repeats. It is never one of their timestamps, so that package merge can tell real pushes from repeats.
func (g *group) time(now, interval int64) int64 {
	t := now
	if now <= g.newest && g.newest-now < interval {
		t = g.newest + 1
	}
	if t%interval == groups.Phase(g.hash, interval) {
		t++
	}
	return t
}

// find returns the member that a pushed series is stored as, a new one if there is none, and nil for a series that is not stored.
func (g *group) find(index map[ingest.Key]*member, pushed *exposition.Series) (*member, error) {
	return g.findIn(g.view, index, pushed)
}

func (g *group) findIn(v *view, index map[ingest.Key]*member, pushed *exposition.Series) (*member, error) {
	s, rule, err := v.outcome(g.hasher, pushed, g.scope)
	if s == nil && err == nil && g.dropped != nil {
		g.dropped[rule]++
	}
	if s == nil || err != nil {
		return nil, err
	}
	m := index[s.Key]
	if m == nil {
		if len(g.fresh) == 0 {
			g.fresh = make([]member, 1)
		}
		m, g.fresh = &g.fresh[0], g.fresh[1:]
		g.members = append(g.members, m)
		index[s.Key] = m
	}
	m.series, m.pushed, m.family, m.found = s, pushed, g.familyOf(pushed), false // The same labels, but perhaps of another reader.
	return m, nil
}

// own are the members for the times of pushes.
func (g *group) own(index map[ingest.Key]*member) (success, failure *member, err error) {
	if success, err = g.find(index, named(g.hasher, pushTime, g.key)); err == nil {
		failure, err = g.find(index, named(g.hasher, failureTime, g.key))
	}
	return success, failure, err
}

// fill adds the samples of a push to a batch.
func (s *shape) fill(b *exposition.Batch, samples *exposition.Samples, t int64) {
	for i, m := range s.order[:s.floats] {
		if m != nil {
			b.Add(m.series, t, samples.Values[i])
		}
	}
	for i, m := range s.order[s.floats:] {
		if m != nil {
			b.AddHistogram(m.series, t, 0, samples.Histograms[i].H, samples.Histograms[i].FH)
		}
	}
	for _, a := range s.added {
		b.Add(a.series, t, a.of(samples))
	}
}

func (a addedMember) of(samples *exposition.Samples) float64 {
	if a.like < 0 {
		return 0
	}
	return samples.Values[a.like]
}

// commit makes a push that was stored at t part of the group. What it leaves out ends at the given time. same says that the push
// before was of the same shape, so that it leaves out nothing new.
func (g *group) commit(s *shape, samples *exposition.Samples, t, ends int64, same bool) {
	g.pushes++
	for i, m := range s.order[:s.floats] {
		if m != nil {
			m.set(g, t, samples.Values[i])
		}
	}
	for i, m := range s.order[s.floats:] {
		if m != nil {
			m.set(g, t, 0)
			m.native = &native{samples.Histograms[i].H, samples.Histograms[i].FH}
		}
	}
	for _, a := range s.added {
		a.set(g, t, a.of(samples))
	}
	s.moment.t, g.pushed = t, t
	g.stamped(t)
	if same {
		return
	}
	for _, f := range s.families {
		f.last = s.moment
	}
	for _, m := range g.members {
		if m.last != g.pushes && m.ends == 0 && (s.replaces || m.family.last == s.moment) {
			m.ends, g.closing = ends, true
			g.unlisted = g.unlisted || !m.shared
		}
	}
}

func (m *member) set(g *group, t int64, v float64) {
	if m.stored == 0 {
		g.unlisted = true
	}
	if m.ends != 0 && !m.shared {
		m.shared, g.unlisted = true, true
	}
	m.value, m.stored, m.last, m.ends = v, t, g.pushes, 0
	if m.native != nil {
		m.native = nil
	}
}

// empty reports whether nothing is left of the group but its name.
func (g *group) empty() bool {
	return len(g.members) == 0 && g.packed == nil && !g.unlisted && g.list == nil
}

// rollback takes out the members of which nothing was stored, and forgets what the reader has told.
func (g *group) rollback() {
	g.reading = nil
	g.members = slices.DeleteFunc(g.members, func(m *member) bool { return m.stored == 0 })
}

// again adds what the group has to a batch, under the timestamp t.
func (g *group) again(b *exposition.Batch, t int64) {
	if p := g.packed; p != nil {
		b.AddColumn(p.column, p.values, t)
		return
	}
	for _, m := range g.members {
		if m.ends == 0 && !m.superseded {
			m.add(b, t)
		}
	}
}

func (m *member) add(b *exposition.Batch, t int64) {
	if n := m.native; n != nil {
		b.AddHistogram(m.series, t, 0, n.h, n.fh)
		return
	}
	b.Add(m.series, t, m.value)
}

// stamp adds the times of the last push that was taken and of the last that was refused to a batch, under the timestamp t.
func (g *group) stamp(b *exposition.Batch, t, pushed int64) {
	if m := g.reading.success; m != nil {
		b.Add(m.series, t, seconds(pushed))
	}
	if m := g.reading.failure; m != nil {
		b.Add(m.series, t, seconds(g.failed))
	}
}

func seconds(ms int64) float64 { return float64(ms) / 1000 }

// stamped notes that this was stored.
func (g *group) stamped(t int64) {
	for _, m := range []*member{g.reading.success, g.reading.failure} {
		if m != nil {
			v := g.pushed
			if m == g.reading.failure {
				v = g.failed
			}
			m.set(g, t, seconds(v))
		}
	}
	g.newest = t
}

// repeated notes that this was stored.
func (g *group) repeated(t int64) {
	if g.packed != nil {
		g.packed.stored = t
	}
	for _, m := range g.members {
		if m.ends == 0 && !m.superseded {
			m.stored = t
		}
	}
	g.newest, g.storedView = max(g.newest, t), nil
}

// ending adds the stale markers that are due, except for series that other groups continue.
func (g *group) ending(b *exposition.Batch, now int64, others *overlaps) {
	if !g.closing {
		return
	}
	for _, m := range g.members {
		if m.ends != 0 && m.ends <= now && !others.continues(m) {
			b.AddEnd(m.series, m.ends)
		}
	}
}

// ended takes out the members whose markers were stored.
func (g *group) ended(now int64) {
	if !g.closing {
		return
	}
	before := len(g.members)
	g.members = slices.DeleteFunc(g.members, func(m *member) bool { return m.ends != 0 && m.ends <= now })
	if len(g.members) == before {
		return
	}
	g.unlisted = true
	if g.reading != nil { // Its shapes may have them.
		clear(g.reading.shapes)
		g.reading.last = nil
	}
	used := map[*family]bool{}
	for _, m := range g.members {
		used[m.family] = true
	}
	for name, f := range g.families {
		if !used[f] {
			delete(g.families, name)
			g.kinds++
		}
	}
}

// end has all series end at t.
func (g *group) end(t int64) {
	g.open()
	for _, m := range g.members {
		m.ends = t
	}
	g.newest, g.closing = t, true
	if g.reading != nil {
		g.reading.last = nil // The next push is not like it: it has them go on.
	}
}

// see has the group stored as another view has it: series with other labels take the place of those that were.
func (g *group) see(v *view, t int64) error {
	if g.view == v {
		return nil
	}
	g.open()
	if g.storedView == nil {
		g.storedView = g.view
	}
	g.view, g.reading, g.lastDropped, g.closing = v, nil, nil, true
	before := g.members
	g.members = nil
	index := map[ingest.Key]*member{}
	var errs []error
	for _, old := range before {
		if old.ends != 0 {
			continue
		}
		v := v
		if old.found { // Perhaps this view had it stored, before a restart. Its rules must not be applied twice.
			v = v.with(nil)
			if p := v.pushed(g.hasher, old.series, g.scope); v.keeps(g.hasher, p, old.series, g.scope) {
				old.pushed = p
			}
		}
		m, err := g.findIn(v, index, old.pushed)
		if err != nil {
			errs = append(errs, err)
		}
		if m != nil && m.stored == 0 {
			series := m.series
			*m = *old
			m.series = series
		}
	}
	for _, old := range before {
		if index[old.series.Key] == nil {
			if old.ends == 0 {
				old.ends = t
			}
			g.members = append(g.members, old)
		}
	}
	g.unlisted = true
	return errors.Join(errs...)
}

// next is when there is something to do at the latest, without a push: at the next repeat, or when a series ends.
func (g *group) next(now int64, every schedule) int64 {
	at := every.after(g.hash, now)
	if !g.closing {
		return at
	}
	g.closing = false
	for _, m := range g.members {
		if m.ends != 0 {
			at, g.closing = min(at, m.ends), true
		}
	}
	return at
}

// schedule is the time between two repeats, in milliseconds.
type schedule int64

// after returns the first time after t at which the group with this hash is stored again, if it is idle: a multiple of the
// interval and what the hash adds, so that groups are spread over it and any node finds the same times.
func (s schedule) after(hash uint64, t int64) int64 {
	i := int64(s)
	phase := groups.Phase(hash, i)
	k := (t - phase) / i
	if at := k*i + phase; at > t {
		return at
	}
	return (k+1)*i + phase
}

// catchUp is how old a time is at most that a group is still stored under, if nobody did when it was due: after a restart, or when its
// node was gone. In milliseconds.
const catchUp = 5 * 60 * 1000

// due yields the timestamps under which the group is to be stored again by now; none while it is not idle.
func (g *group) due(now int64, every schedule) func(yield func(t int64) bool) {
	return func(yield func(t int64) bool) {
		idle := max(g.newest+int64(every), now-catchUp)
		for t := every.after(g.hash, idle-1); t <= now && yield(t); t += int64(every) {
		}
	}
}

// visibleAfter is how long it may take until queries return an acknowledged sample, in milliseconds.
const visibleAfter = 1000

// justPushed reports whether a query might miss the last push, so that the group can't be reloaded yet.
func (g *group) justPushed(now int64) bool { return g.acked <= now && now-g.acked < visibleAfter }

// unload forgets what the group has, to be read from storage by a list. Where there is none it is new.
func (g *group) unload(list []byte) {
	if g.storedView != nil {
		g.view, g.storedView, g.lastDropped = g.storedView, nil, nil
	}
	if g.scope != nil && g.list == nil {
		g.open()
		g.unloaded = make(map[string]kind, len(g.families))
		for name, f := range g.families {
			g.unloaded[name] = f.kind()
		}
	}
	if list == nil {
		g.unloaded = nil
	}
	g.list, g.unlisted = list, false
	g.members, g.families, g.reading, g.packed = nil, map[string]*family{}, nil, nil
	g.kinds++
}
