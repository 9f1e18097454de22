package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// misses has the runs of the current piece whose keys are unknown, and their distinct label sets.
type misses struct {
	arena
	runs    []uint32                   // runs to be looked up
	held    []uint32                   // runs not to be looked up, since none of their samples is accepted
	dropped []uint32                   // runs that relabeling drops, and that are to be cached
	set     []int                      // for each run to be looked up, the index of its label set
	sets    []series.Labels            // refer to the arena
	refs    []series.Ref               // reference of each label set
	index   map[series.Fingerprint]int // index of the first label set with that fingerprint
	pairs   []series.Pair
}

func (m *misses) reset() {
	m.endPiece()
	clear(m.pairs[:cap(m.pairs)])
	m.pairs = m.pairs[:0]
}

// endPiece drops the runs and their labels.
func (m *misses) endPiece() {
	clear(m.sets)
	clear(m.index)
	m.runs, m.held, m.set, m.sets, m.refs = m.runs[:0], m.held[:0], m.set[:0], m.sets[:0], m.refs[:0]
	m.dropped = m.dropped[:0]
	m.arena.reset()
}

// place returns the index in sets of the label set at the end of m.text, beginning at from. It adds new sets.
func (m *misses) place(from int, set series.Labels, fp series.Fingerprint) int {
	at, ok := m.index[fp]
	for ; ok && at < len(m.sets); at++ { // One iteration, unless fingerprints collide.
		if bytes.Equal(m.sets[at], set) {
			m.text = m.text[:from]
			return at
		}
	}
	if !ok {
		m.index[fp] = len(m.sets)
	}
	m.sets = append(m.sets, set)
	return len(m.sets) - 1
}

// resolve finds or creates the series of all runs without a reference. Runs of rejected series are counted and get no
// reference. Runs of other nodes are left in s.remote, except those of earlier pieces, which are forwarded already.
func (w *Writer) resolve(ctx context.Context, b *Batch, s *scratch, age uint32) error {
	m := &s.miss
	m.reset()
	if m.index == nil {
		m.index = make(map[series.Fingerprint]int)
	}
	lim := w.opts.Guard.LabelLimits()
	plain := w.plainReader(b, s, lim)
	expanded, checked, given := int64(0), false, lim
	if s.rules != nil { // The limits apply to the result.
		given = LabelLimits{}
	}
	for i := range b.Runs {
		if run := &b.Runs[i]; s.refs[i] != 0 || run.empty() && run.Reason == 0 { // Metadata alone creates no series.
			continue
		}
		set := w.readPlain(&plain, b, s, i)
		valid, n := true, len(set)
		if set == nil {
			valid = w.read(b, s, i, given)
			n = labelBytes(m.pairs)
		}
		if expanded += int64(n); !checked && expanded > labelPieceBytes/2 { // Before the first piece is stored.
			checked = true
			if err := checkExpansion(b, s, i, expanded, lim.BatchBytes); err != nil {
				return err
			}
		}
		if valid && s.rules != nil {
			set, valid = w.relabel(ctx, b, s, i, set, lim)
		}
		if !valid {
			continue
		}
		if set == nil {
			if err := w.makeRoom(ctx, b, s, labelBytes(m.pairs), age); err != nil {
				return err
			}
			set = appendLabels(m.text[len(m.text):], m.pairs)
		}
		w.add(ctx, b, s, i, set)
	}
	return w.lookUp(ctx, b, s, age)
}

// lookUp gets the references of the local series of the current piece, and caches them.
func (w *Writer) lookUp(ctx context.Context, b *Batch, s *scratch, age uint32) error {
	m := &s.miss
	if w.hold(b, s, age); len(m.dropped) > 0 {
		w.remember(b, s, m.dropped, age)
	}
	w.metrics.misses.Add(float64(len(m.runs)))
	if len(m.runs) == 0 {
		return nil
	}
	if err := w.refer(ctx, b, s); err != nil {
		return err
	}
	known := m.runs[:0]
	for k, i := range m.runs {
		if s.refs[i] = m.refs[m.set[k]]; s.refs[i] != 0 {
			known = append(known, i)
		}
	}
	w.remember(b, s, known, age)
	return nil
}

func (w *Writer) remember(b *Batch, s *scratch, which []uint32, age uint32) {
	evicted := w.cache.insert(s.refs, s.origins, b.Runs, which, age)
	w.metrics.evictions.Add(float64(evicted))
	w.metrics.entries.Set(float64(w.cache.len()))
}

// hold caches the origins of series that are not looked up.
func (w *Writer) hold(b *Batch, s *scratch, age uint32) {
	held := s.miss.held
	if len(held) == 0 {
		return
	}
	for _, i := range held {
		s.refs[i] = heldRef
	}
	w.remember(b, s, held, age)
	for _, i := range held {
		s.refs[i] = 0
	}
}

// read reads the labels of run i into s.miss.pairs, and reports whether they are valid. Otherwise it rejects the run.
func (w *Writer) read(b *Batch, s *scratch, i int, lim LabelLimits) bool {
	run := &b.Runs[i]
	s.miss.pairs = s.miss.pairs[:0]
	why, detail := run.Reason, ""
	if why == 0 {
		why, detail = w.readLabels(b, s, i, lim)
	}
	if why != 0 {
		s.rejectRun(b, i, why, detail)
	}
	return why == 0
}

func (s *scratch) rejectRun(b *Batch, i int, why Reason, detail string) {
	b.Runs[i].Refused = true
	s.result.Rejections.Add(why, b.Runs[i].counts(), func() string {
		text := describeRun(b, i)
		if detail == "" || text == detail { // The labels are too invalid to be described.
			return text
		}
		return detail + ": " + text
	})
}

// add adds run i to the misses or to the runs to forward. Its labels must be right behind the end of the arena's current block.
func (w *Writer) add(ctx context.Context, b *Batch, s *scratch, i int, set series.Labels) {
	m := &s.miss
	from := len(m.text)
	m.text, set = m.text[:from+len(set)], slices.Clip(set)
	fp := set.Fingerprint()
	remote := s.isRemote != nil && s.isRemote(fp)
	switch {
	case len(s.origins) > 0 && s.origins[i] != 0 && !w.admits(ctx, b, s, i):
		if m.text = m.text[:from]; !remote { // Series of other nodes are never cached.
			m.held = append(m.held, uint32(i))
		}
	case remote:
		s.normalizeHistograms(b, i)
		if len(s.remote.Runs) == 0 { // Growing step by step would leave four times as much garbage.
			s.remote.Runs = slices.Grow(s.remote.Runs, min(len(b.Runs)-i, maxPooledRuns))
		}
		s.remote.Runs = append(s.remote.Runs, RemoteRun{Run: uint32(i), Labels: set, Fingerprint: fp})
	default:
		m.runs = append(m.runs, uint32(i))
		m.set = append(m.set, m.place(from, set, fp))
	}
}

// admits applies the verdict for the origin of run i, and reports whether the run has samples left.
func (w *Writer) admits(ctx context.Context, b *Batch, s *scratch, i int) bool {
	v := s.votes.of(ctx, w.opts.Elector, s.origins[i])
	return !v.Known || s.admit(b, i, v)
}

// readLabels gets the labels of run i from the decoder, forces those of the scope, and then finds the run's origin.
func (w *Writer) readLabels(b *Batch, s *scratch, i int, lim LabelLimits) (why Reason, detail string) {
	m := &s.miss
	var err error
	if m.pairs, err = b.Source.AppendPairs(m.pairs[:0], i); err == nil && s.scope != nil {
		if m.pairs, err = s.scope.Force(m.pairs); err != nil {
			return OutOfScope, err.Error()
		}
	}
	if err == nil && len(s.origins) > 0 {
		m.pairs, s.origins[i], err = w.opts.Elector.Origin(m.pairs, s.scopeID)
		if err == nil && s.scope != nil && s.origins[i] != 0 {
			err = stillInScope(s.scope, m.pairs)
		}
	}
	if err != nil {
		e := AsError(err)
		return e.Reason, e.Detail
	}
	return checkLabels(m.pairs, lim)
}

// refer gets the references of all label sets from the storage. The quotas and the guard decide about new ones;
// rejected and postponed ones get zero.
func (w *Writer) refer(ctx context.Context, b *Batch, s *scratch) (err error) {
	m := &s.miss
	m.refs = w.store.Find(m.refs[:0], m.sets)
	var fresh []int
	for at, ref := range m.refs {
		if ref == 0 {
			fresh = append(fresh, at)
		}
	}
	fresh, claim := w.claim(b, s, w.refuseLong(b, s, fresh)) // Series beyond a quota must not use up the node's rate.
	fresh, why := w.admitNew(b, s, fresh)
	if why != 0 {
		s.refuseSets(b, claim.postponed, why)
	} else {
		s.postpone(claim)
	}
	if len(fresh) == 0 {
		return nil
	}

	refs, err := w.refs(ctx, m.pick(fresh))
	if err != nil {
		return fmt.Errorf("look up series: %w", err)
	}
	var full []int
	for k, at := range fresh {
		if m.refs[at] = refs[k]; refs[k] == 0 {
			full = append(full, at)
		}
	}
	s.refuseSets(b, full, TooManySeries)
	return claim.create(ctx, m, fresh)
}

// admitNew rejects the new label sets that exceed a limit of the node. It returns the others, and the reason if it has rejected any.
func (w *Writer) admitNew(b *Batch, s *scratch, fresh []int) (admitted []int, why Reason) {
	var reserved []int
	if w.opts.Reserved != nil {
		fresh = slices.DeleteFunc(fresh, func(at int) bool {
			is := w.opts.Reserved(s.miss.sets[at])
			if is {
				reserved = append(reserved, at)
			}
			return is
		})
	}

	if fresh, why = w.refuseCostly(b, s, fresh); len(fresh) > 0 {
		n, limited := w.opts.Guard.NewSeries(w.store.Active(), len(fresh))
		if n < len(fresh) {
			s.refuseSets(b, fresh[n:], limited)
			fresh, why = fresh[:n], limited
		}
	}
	return append(fresh, reserved...), why
}

// pick returns some of the label sets.
func (m *misses) pick(which []int) []series.Labels {
	sets := make([]series.Labels, len(which))
	for k, at := range which {
		sets[k] = m.sets[at]
	}
	return sets
}

// runsOf yields the runs of some label sets, in order.
func (m *misses) runsOf(sets []int) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		if len(sets) == 0 {
			return
		}
		wanted := make([]bool, len(m.sets))
		for _, at := range sets {
			wanted[at] = true
		}
		for k, i := range m.runs {
			if wanted[m.set[k]] && !yield(i) {
				return
			}
		}
	}
}

// refuseSets counts the runs of some label sets as rejected.
func (s *scratch) refuseSets(b *Batch, sets []int, why Reason) {
	for i := range s.miss.runsOf(sets) {
		b.Runs[i].Refused = true
		s.result.Rejections.Add(why, b.Runs[i].counts(), func() string { return describeRun(b, int(i)) })
	}
}

// storeReasons maps the storage's reasons to those of this package.
var storeReasons = [...]Reason{
	frame.TooOld:    TooOld,
	frame.TooNew:    TooNew,
	frame.BadSample: BadHistogram,
}

// send appends the frame once and counts the result. It returns the runs that must be looked up again, because the storage has
// removed their series or their shard may have moved. Their samples are not counted.
func (w *Writer) send(ctx context.Context, b *Batch, s *scratch) (lost map[int]bool, err error) {
	f := &s.frame
	if f.Samples()+len(f.Exemplars)+len(f.Metadata) == 0 {
		return nil, nil
	}
	rejected, err := w.append(ctx, f)
	if s.moved = errors.Is(err, ErrNotCoordinator); s.moved {
		return w.withdraw(s), nil
	}
	if err != nil {
		if len(s.own.inOrder) > 0 {
			w.starts.forget(s.refs)
		}
		return nil, err
	}
	for _, r := range rejected {
		if r.Reason == frame.UnknownRef {
			if lost == nil {
				lost = make(map[int]bool)
			}
			lost[s.runOfElement(b, r.Index).run()] = true
		}
	}
	s.count(b, lost)
	for _, r := range rejected {
		o := s.runOfElement(b, r.Index)
		if lost[o.run()] || !o.counts() {
			continue
		}
		c, t := s.one(r.Index)
		s.result.Written.Add(Counts{Samples: -c.Samples, Histograms: -c.Histograms, Exemplars: -c.Exemplars})
		s.refuse(b, storeReasons[r.Reason], o.run(), c, t)
	}
	return lost, nil
}

// runOfElement returns the run of an element of the frame, numbered as by the storage: floats, histograms, exemplars.
func (s *scratch) runOfElement(b *Batch, index int) runIndex {
	if index < len(s.frame.Refs) {
		return s.runOf(b, index)
	}
	index -= len(s.frame.Refs)
	if index < len(s.own.histograms) {
		return s.own.histograms[index]
	}
	return runIndex(s.own.exemplars[index-len(s.own.histograms)])
}

// one returns the counts and the timestamp of an element of the frame.
func (s *scratch) one(index int) (Counts, int64) {
	f := &s.frame
	if index < len(f.Refs) {
		return Counts{Samples: 1}, f.Times[index]
	}
	index -= len(f.Refs)
	if index < len(f.Histograms) {
		return Counts{Histograms: 1}, f.Histograms[index].T
	}
	return Counts{Exemplars: 1}, f.Exemplars[index-len(f.Histograms)].T
}

// count adds the elements of the frame to the written counts, except those of lost runs.
func (s *scratch) count(b *Batch, lost map[int]bool) {
	f, w := &s.frame, &s.result.Written
	w.Metadata += len(f.Metadata)
	if lost == nil && s.own.plain {
		w.Samples += len(f.Refs)
	} else {
		for j := range f.Refs {
			if o := s.runOf(b, j); o.counts() && !lost[o.run()] {
				w.Samples++
			}
		}
	}
	for j := range f.Histograms {
		if o := s.own.histograms[j]; o.counts() && !lost[o.run()] {
			w.Histograms++
		}
	}
	for j := range f.Exemplars {
		if !lost[int(s.own.exemplars[j])] {
			w.Exemplars++
		}
	}
}

// retryLost looks up the lost runs again and writes them once more. If shards move meanwhile, it makes up to that many attempts.
func (w *Writer) retryLost(ctx context.Context, b *Batch, s *scratch, lost map[int]bool, age uint32, attempts int) error {
	which := make([]uint32, 0, len(lost))
	for i := range lost {
		which = append(which, uint32(i))
	}
	slices.Sort(which) // Several runs may belong to one series.
	w.cache.forget(s.refs, b.Runs, which)
	rest := s.kept(b, which)
	if s.moved {
		rest.Metadata = slices.Clone(s.metadata)
	} else {
		w.metrics.unknown.Add(float64(len(lost)))
	}
	w.begin(&rest, s)
	s.within = true
	clear(s.refs)
	earlier := len(s.later.runs)
	if err := w.resolve(ctx, &rest, s, age); err != nil {
		return err
	}
	still, err := w.deliver(ctx, &rest, s)
	switch {
	case err != nil:
	case s.moved && attempts > 1:
		err = w.retryLost(ctx, &rest, s, still, age, attempts-1)
	case s.moved:
		err = Errorf(StoreUnavailable, "the placement of shards changes too often")
	case len(still) > 0:
		err = Errorf(StoreUnavailable, "a series was removed twice while its samples were written")
	}
	for k, i := range which {
		b.Runs[i].Refused = b.Runs[i].Refused || rest.Runs[k].Refused
	}
	renumber(s.later.runs[earlier:], which)
	return err
}

// kept copies the elements of some runs that were not rejected before.
func (s *scratch) kept(b *Batch, which []uint32) Batch {
	rest := Batch{Source: subset{b.Source, which}, FromSender: b.FromSender}
	for _, i := range which {
		run, c := &b.Runs[i], Run{Key: b.Runs[i].Key, InOrderOnly: b.Runs[i].InOrderOnly}
		c.Floats.From, c.Histograms.From, c.Exemplars.From =
			uint32(len(rest.Times)), uint32(len(rest.Histograms)), uint32(len(rest.Exemplars))
		for j := run.Floats.From; j < run.Floats.To; j++ {
			if s.bounds.reason(b.Times[j]) == 0 {
				rest.Times, rest.Values = append(rest.Times, b.Times[j]), append(rest.Values, b.Values[j])
				if len(b.Starts) > 0 {
					rest.Starts = append(rest.Starts, b.Starts[j])
				}
			}
		}
		for j := run.Histograms.From; j < run.Histograms.To; j++ {
			if h := b.Histograms[j]; s.bounds.reason(h.T) == 0 {
				rest.Histograms = append(rest.Histograms, h)
			}
		}
		for j := run.Exemplars.From; j < run.Exemplars.To; j++ {
			if e := b.Exemplars[j]; s.bounds.exemplarReason(e.T) == 0 {
				rest.Exemplars = append(rest.Exemplars, e)
			}
		}
		c.Floats.To, c.Histograms.To, c.Exemplars.To =
			uint32(len(rest.Times)), uint32(len(rest.Histograms)), uint32(len(rest.Exemplars))
		rest.Runs = append(rest.Runs, c)
	}
	return rest
}

// subset is a Labeler for some runs of another batch.
type subset struct {
	of   Labeler
	runs []uint32
}

func (s subset) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	return s.of.AppendPairs(dst, int(s.runs[run]))
}
