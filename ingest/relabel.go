package ingest

import (
	"context"

	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/series"
)

// Received returns an Appender for samples that clients send, which marks its batches for relabeling.
func Received(next Appender) Appender { return received{next} }

type received struct{ next Appender }

// Append implements Appender.
func (r received) Append(ctx context.Context, b *Batch) (Result, error) {
	b.Received = true
	return r.next.Append(ctx, b)
}

// relabeler is a list of rules in force.
type relabeler struct {
	*relabeling.Rules
	salt Key // distinguishes the keys that were cached under these rules from all others
}

// SetRelabeling sets the rules for received series, which may be nil. All these series are then looked up again.
func (w *Writer) SetRelabeling(rules *relabeling.Rules) {
	if rules == nil {
		w.relabeler.Store(nil)
		return
	}
	w.relabeler.Store(&relabeler{rules, NewHasher().Start()})
}

// Relabeling returns the rules in force, or nil.
func (w *Writer) Relabeling() *relabeling.Rules {
	if r := w.relabeler.Load(); r != nil {
		return r.Rules
	}
	return nil
}

// firstDroppedRef, plus the index of a rule, is the reference of the series that this rule drops.
const firstDroppedRef = heldRef - relabeling.MaxRules

// relabels is the part of the scratch memory for relabeling.
type relabels struct {
	rules   *relabeler // nil if the batch is not relabeled
	memory  relabeling.Scratch
	given   series.Labels // the labels before relabeling, unless they are plain
	dropped []int         // number of samples, by rule
}

// setRelabeling sets the rules of a batch, after its scope.
func (w *Writer) setRelabeling(b *Batch, s *scratch) {
	s.rules = nil
	if b.Received {
		s.rules = w.relabeler.Load()
	}
	if s.rules != nil {
		s.salt = Key{s.salt.Hi ^ s.rules.salt.Hi, s.salt.Lo ^ s.rules.salt.Lo}
		s.refsOf = uint32(s.salt.Lo>>32) | 1
	}
}

// relabel applies the rules to run i. Its labels are plain, or else in s.miss.pairs. It returns plain if they are final, nil if
// the final ones are in s.miss.pairs, and false if the run is dropped or rejected.
func (w *Writer) relabel(ctx context.Context, b *Batch, s *scratch, i int, plain series.Labels, lim LabelLimits) (series.Labels, bool) {
	given := plain
	if given == nil {
		given = s.givenLabels()
	}
	changed, rule := s.rules.Apply(given, &s.memory)
	switch {
	case rule != relabeling.Kept:
		if len(s.origins) > 0 && s.origins[i] != 0 { // The samples of an HA pair's standby count as deduplicated.
			w.admits(ctx, b, s, i)
		}
		s.refs[i] = firstDroppedRef + series.Ref(rule)
		if s.isRemote == nil || !s.isRemote(given.Fingerprint()) { // The cache grows only with this node's share of the series.
			s.miss.dropped = append(s.miss.dropped, uint32(i))
		}
		return nil, false
	case changed == nil && plain != nil:
		return plain, true
	}
	why, detail := s.checkRelabeled(changed, lim)
	if why != 0 {
		s.rejectRun(b, i, why, detail)
	}
	return nil, why == 0
}

func (s *scratch) givenLabels() series.Labels {
	s.given = appendLabels(s.given[:0], s.miss.pairs)
	return s.given
}

// checkRelabeled puts the labels that the rules have changed, if any, into s.miss.pairs, and checks these.
func (s *scratch) checkRelabeled(changed series.Labels, lim LabelLimits) (Reason, string) {
	m := &s.miss
	if changed == nil {
		return checkLabels(m.pairs, lim)
	}
	m.pairs = m.pairs[:0]
	for name, value := range changed.All() {
		m.pairs = append(m.pairs, series.Pair{Name: name, Value: value})
	}
	why, detail := checkLabels(m.pairs, lim)
	if why == 0 && !changed.Matches(s.scope.Matchers()) {
		why = OutOfScope
	}
	switch {
	case why == 0:
		return 0, ""
	case detail == "":
		return why, "after receive_relabel_configs"
	}
	return why, detail + ", after receive_relabel_configs"
}

// discard counts the runs that the rules drop, and takes their references away.
func (s *scratch) discard(b *Batch) {
	s.dropped = append(s.dropped[:0], make([]int, s.rules.Len())...)
	for i, ref := range s.refs {
		if ref >= firstDroppedRef {
			c := b.Runs[i].counts()
			s.result.Dropped.Add(c)
			s.dropped[ref-firstDroppedRef] += c.Samples + c.Histograms
			s.refs[i] = 0
		}
	}
}

// countDropped adds what discard has counted to the metrics, once the batch is stored.
func (s *scratch) countDropped() {
	for i, n := range s.dropped {
		if n > 0 {
			s.rules.Count(i, n)
		}
	}
}
