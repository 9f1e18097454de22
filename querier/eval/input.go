package eval

import (
	"slices"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// input is a selected series.
type input struct {
	labels      series.Labels
	chunks      []chunk.Chunk
	origin      series.Fingerprint // of the series that was read, which decides the order of results
	sides       [2]int32           // for joins and subqueries: the numbers of the inner series
	group       int32
	points      int32 // once evaluated: how many steps had a value before mappings
	kept        bool  // Some values are left after mappings.
	mixed       bool  // Some chunks have histograms.
	downsampled bool  // Some have windows in place of samples.
	floats      bool  // Some of the steps have floats.
	delta       bool  // It has deltas, and the expression a definition for them.
	paired      bool  // It has a twin in inputs.twins.
}

// inputs are the series of a selection with their groups. Without an aggregation, each series is a group.
type inputs struct {
	list   []input
	groups []series.Labels // the labels of results
	most   int             // samples of the largest series
	bytes  int64           // of their chunks
	named  bool            // All have the same name.

	hasDeltas bool
	twins     map[string]*input // by the labels of the series in list: see pairTwins

	dropped series.Labels // the labels of the first series that are dropped or not compared; nil if none are
	differ  bool          // Other series have other values of these.
}

// inputBytes is the memory of an input, in addition to the selection's, and groupBytes that of a group.
const (
	inputBytes = 88
	groupBytes = 128
)

// gather reads all series of the set.
func (x *Expr) gather(set chunk.SeriesSet, p *Params) (*inputs, error) {
	in, want := &inputs{}, x.want(p)
	if left := chunk.Left(set); left > 0 {
		if err := p.Take(int64(left) * inputBytes); err != nil {
			return nil, err
		}
		in.list = make([]input, 0, left)
	}
	g, old, sums := grouper{expr: x, index: map[string]int32{}}, false, x.knowsDeltas()
	for set.Next() {
		s := set.At()
		if err := p.Hold(s); err != nil {
			return nil, err
		}
		before := len(g.groups)
		i := g.group(s.Labels)
		bytes := int64(0)
		if len(in.list) == cap(in.list) {
			bytes = inputBytes
		}
		if len(g.groups) > before {
			bytes += groupBytes + 2*int64(len(g.groups[i]))
		}
		if bytes > 0 {
			if err := p.Take(bytes); err != nil {
				return nil, err
			}
		}
		if slices.ContainsFunc(s.Chunks, func(c chunk.Chunk) bool { return c.Enc == chunk.Thinned }) {
			var err error
			if s.Chunks, err = estimate.Settle(s.Chunks); err != nil {
				return nil, err
			}
		}
		if x.mode.StartTimes && x.startsMatter(s, &want) {
			return nil, ErrFallback
		}
		samples, mixed, folded, delta := 0, false, false, s.Labels.IsDelta()
		in.hasDeltas = in.hasDeltas || delta
		for i := range s.Chunks {
			c := &s.Chunks[i]
			switch {
			case want.skips(c) || rawFloats(c):
			case c.Enc == chunk.Windows:
				folded = true
			case want.histograms && hasHistograms(c):
				mixed = true
			default:
				return nil, ErrFallback
			}
			old = old || c.Downsampled()
			samples += c.Samples
			in.bytes += int64(len(c.Data))
		}
		// If chunks overlap, the counter-reset hints of histograms depend on how the series is read: once, or step by step
		// as the engine does.
		if mixed && (folded || chunk.AnyOverlap(s.Chunks)) {
			return nil, ErrFallback
		}
		in.most = max(in.most, samples)
		in.list = append(in.list, input{labels: s.Labels, chunks: s.Chunks, origin: s.Fingerprint, group: i, mixed: mixed, downsampled: folded, delta: delta && sums})
	}
	if in.hasDeltas && sums && g.ambiguous {
		in.pairTwins()
	}
	in.groups, in.named = g.groups, g.seen && !g.ambiguous
	in.dropped, in.differ = g.meta, g.ambiguous
	if g.mixes(in.list) || x.mode.onlyDownsampled && !old {
		return nil, ErrFallback
	}
	return in, set.Err()
}

// heed sets the dropped labels from inner results, since the inner series don't have them any more.
func (in *inputs) heed(g *grouper, inner ...*Result) {
	in.dropped, in.differ = g.meta, g.ambiguous
	first := true
	for _, r := range inner {
		switch {
		case r.dropped == nil:
		case first:
			in.dropped, in.differ, first = r.dropped, r.differ, false
		default:
			in.differ = in.differ || r.differ || string(in.dropped) != string(r.dropped)
		}
	}
}

// grouper numbers groups by their labels, in the order in which they come.
type grouper struct {
	expr   *Expr
	index  map[string]int32
	groups []series.Labels
	key    series.Labels
	space  series.Labels // for the labels of groups

	meta, scratch series.Labels // the reserved labels of the first series
	seen          bool
	ambiguous     bool // Series may become equal without these labels.
	replaces      bool // A new label would replace an existing one.
}

// mixes reports whether several series may get the same labels.
func (g *grouper) mixes(list []input) bool {
	return g.replaces || g.ambiguous && g.expr.dropsName() && hasTwins(list, reserved[[]byte])
}

func (g *grouper) group(ls series.Labels) int32 {
	x := g.expr
	if (x.dropsName() || x.paired) && !x.mode.DelayedNames && !g.ambiguous {
		g.scratch = appendReserved(g.scratch[:0], ls)
		if !g.seen {
			g.meta, g.seen = append(series.Labels{}, g.scratch...), true
		}
		g.ambiguous = string(g.meta) != string(g.scratch)
	}
	if len(x.relabels) > 0 {
		var ok bool
		ls, ok = x.relabeled(ls)
		g.replaces = g.replaces || !ok
	}
	if x.op != 0 && !x.without && len(x.grouping) == 0 {
		g.key = g.key[:0]
	} else {
		g.key = x.appendKept(g.key[:0], ls)
	}
	if x.op != 0 {
		if i, ok := g.index[string(g.key)]; ok {
			return i
		}
		g.index[string(g.key)] = int32(len(g.groups))
	}
	const leastSpace, mostSpace = 512, 32 << 10
	if len(g.key) > cap(g.space)-len(g.space) {
		g.space = make(series.Labels, 0, max(min(2*cap(g.space), mostSpace), leastSpace, len(g.key)))
	}
	from := len(g.space)
	g.space = append(g.space, g.key...)
	g.groups = append(g.groups, g.space[from:len(g.space):len(g.space)])
	return int32(len(g.groups) - 1)
}

// appendKept appends the labels that a result keeps of its series.
func (x *Expr) appendKept(dst, ls series.Labels) series.Labels {
	for name, value := range ls.All() {
		if x.keeps(name) {
			dst = series.AppendPair(dst, name, value)
		}
	}
	return dst
}

func (x *Expr) keeps(name []byte) bool {
	if reserved(name) && (x.dropsName() || x.op != 0 && x.without) {
		return false
	}
	switch {
	case x.op == 0:
		return true
	case x.op == partial.CountValues && x.label == string(name):
		return false // The counted value replaces it.
	}
	listed := slices.ContainsFunc(x.grouping, func(s string) bool { return s == string(name) })
	return listed != x.without
}

func appendReserved(dst, ls series.Labels) series.Labels {
	for name, value := range ls.All() {
		if reserved(name) {
			dst = series.AppendPair(dst, name, value)
		}
	}
	return dst
}

// hasTwins reports whether two series are equal without the ignored labels.
func hasTwins(list []input, ignored func(name []byte) bool) bool {
	seen := make(map[string]struct{}, len(list))
	var key series.Labels
	for _, in := range list {
		key = key[:0]
		for name, value := range in.labels.All() {
			if ignored == nil || !ignored(name) {
				key = series.AppendPair(key, name, value)
			}
		}
		seen[string(key)] = struct{}{}
	}
	return len(seen) < len(list)
}

// byGroup returns the numbers of the series, with those of a group next to each other and in their order.
func (in *inputs) byGroup() []int32 {
	from := make([]int32, len(in.groups)+1)
	for _, s := range in.list {
		from[s.group+1]++
	}
	for i := range in.groups {
		from[i+1] += from[i]
	}
	order := make([]int32, len(in.list))
	for i, s := range in.list {
		order[from[s.group]] = int32(i)
		from[s.group]++
	}
	return order
}
