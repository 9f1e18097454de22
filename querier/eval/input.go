package eval

import (
	"bytes"
	"math"
	"slices"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// input is a series that an operator produces.
type input struct {
	labels series.Labels      // before relabels and before its name is dropped
	origin series.Fingerprint // of the series that was read, which decides the order of results
	span   partial.Span       // the steps at which it may have values

	// from and with tell the operator what the values come from, such as two series of its operands.
	from, with int32

	group int32
	// Series that end up with the same labels are one series. The first stands for all of them: see linkDuplicates.
	next      int32 // the next of these in the list; 0 is none
	duplicate bool  // It is not the first.

	// These are set by the evaluation.
	kept   bool  // Some values are left after mappings.
	floats bool  // Some of the steps have floats.
	points int32 // how many steps had a value before mappings

	mixed bool // It may have histograms.

	// These are set by a scan.
	downsampled bool // Some have windows in place of samples.
	summarized  bool // Some have summaries in place of samples.
	delta       bool // It has deltas, and the function a definition for them.
	paired      bool // It has a twin in inputs.twins.
	chunks      []chunk.Chunk
}

// setPoints records how many values the series has. Histograms count as several each, which could overflow.
func (s *input) setPoints(n int64) { s.points = int32(min(n, math.MaxInt32)) }

// inputs are the series of an operator with their groups. Without an aggregation, each series is a group.
type inputs struct {
	list   []input
	groups *labelSets // the labels of results
	most   int        // samples of the largest series
	bytes  int64      // of their chunks

	// mayRepeat says that the operator may have listed the same labels more than once.
	mayRepeat bool
	// scannedDuplicates says that a scan has duplicates. Any of them may turn out to have no values, and the first that has some
	// takes its place in the order. So a single worker evaluates all series.
	scannedDuplicates bool

	hasDeltas bool
	twins     map[string]*input // by the labels of the series in list: see pairTwins

	dropped series.Labels // the labels of the first series that are dropped or not compared; nil if none are
	differ  bool          // Other series have other values of these.
	named   bool          // All are known to have the same name.

	grouping  labelFilter
	relabeler relabeler
	arena     labelArena
	scratch   series.Labels

	prefetched byte // keeps the compiler from dropping the reads of prefetch
}

// inputBytes is the memory of an input, in addition to the selection's, and groupBytes that of a group.
const (
	inputBytes = 104
	groupBytes = 128
)

// expect makes room for so many more series.
func (r *run) expect(n int) error {
	if err := r.params.Take(int64(n) * inputBytes); err != nil {
		return err
	}
	r.list = slices.Grow(r.list, n)
	if r.expr.op == 0 {
		r.groups.list = slices.Grow(r.groups.list, n)
	}
	return nil
}

// add adds a series to the list, and finds its group. Its labels must stay valid until the run ends.
func (r *run) add(s input) (err error) {
	const checkEvery = 256
	if len(r.list)%checkEvery == 0 {
		if err := r.interrupted(); err != nil {
			return err
		}
	}
	if len(r.list) == cap(r.list) {
		if err := r.expect(max(len(r.list)/2, 8)); err != nil {
			return err
		}
	}

	r.noteName(s.labels)
	if s.group, err = r.groupOf(s.labels); err != nil {
		return err
	}
	r.list = append(r.list, s)
	return nil
}

// addAll adds all series of an operand, each with its number in input.from.
func (r *run) addAll(operand *Result) error {
	if err := r.expect(len(operand.Series)); err != nil {
		return err
	}
	for i := range operand.Series {
		s := &operand.Series[i]
		if err := r.add(input{labels: s.Labels, origin: s.origin, span: s.Span(), from: int32(i), mixed: s.Histograms != nil}); err != nil {
			return err
		}
	}
	return nil
}

// noteName keeps track of whether all series have the same reserved labels. If so, dropping these makes no two equal.
func (r *run) noteName(ls series.Labels) {
	x := r.expr
	_, joined := r.consumer.(*join) // A divided join must know the names of the series: see Part.Dropped.
	if r.differ || x.mode.DelayedNames || !x.dropsName && !joined {
		return
	}
	r.scratch = onlyReserved.appendTo(r.scratch[:0], ls)
	if r.dropped == nil {
		r.dropped = append(series.Labels{}, r.scratch...)
	}
	r.differ = !bytes.Equal(r.dropped, r.scratch)
	r.named = !r.differ
}

// inheritNames takes the dropped labels from the operands, whose series no longer have them.
func (r *run) inheritNames() {
	first := true
	for _, operand := range r.operands {
		switch {
		case operand.dropped == nil:
		case first:
			r.dropped, r.differ, first = operand.dropped, operand.differ, false
		default:
			r.differ = r.differ || operand.differ || !bytes.Equal(r.dropped, operand.dropped)
		}
	}
}

// groupOf returns the group of a series. Groups are numbered in the order in which they appear.
func (r *run) groupOf(ls series.Labels) (int32, error) {
	x := r.expr
	ls, err := r.relabeler.apply(ls)
	if err != nil {
		return 0, err
	}
	if x.op != 0 {
		r.scratch = r.grouping.appendTo(r.scratch[:0], ls)
		group, _, err := r.groups.add(r.scratch)
		return group, err
	}

	// A result may share the labels of an operand, but not those of a selection, which is closed before it.
	if x.changesLabels() || r.set != nil {
		r.scratch = r.grouping.appendTo(r.scratch[:0], ls)
		if ls, err = r.arena.clone(r.scratch); err != nil {
			return 0, err
		}
	}
	r.groups.list = append(r.groups.list, ls)
	return int32(len(r.groups.list) - 1), nil
}

// changesLabels reports whether the series of the operator may get other labels before they are aggregated.
func (x *Expr) changesLabels() bool { return x.dropsName || len(x.relabels) > 0 }

// appendOwnLabels appends the labels that a series of the operator has just before the aggregation.
func (x *Expr) appendOwnLabels(dst, ls series.Labels, r *relabeler) (series.Labels, error) {
	ls, err := r.apply(ls)
	if err != nil {
		return nil, err
	}
	if x.dropsName {
		return withoutReserved.appendTo(dst, ls), nil
	}
	return append(dst, ls...), nil
}

// byGroup returns the numbers of the series, with those of a group next to each other and in their order.
func (in *inputs) byGroup() []int32 {
	from := make([]int32, len(in.groups.list)+1)
	for i := range in.list {
		from[in.list[i].group+1]++
	}
	for i := range in.groups.list {
		from[i+1] += from[i]
	}
	order := make([]int32, len(in.list))
	for i := range in.list {
		s := &in.list[i]
		order[from[s.group]] = int32(i)
		from[s.group]++
	}
	return order
}
