package router

import (
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// none is the group of elements whose series is unknown.
const none = ^uint16(0)

// Limits of the memory that is kept for the next write: for float samples, and for everything else of each target.
const (
	maxPooled     = 1 << 18
	maxPooledRest = 1 << 14
)

// deal says how a frame is split.
type deal struct {
	groups []uint16 // group of each element of the frame: floats, histograms, exemplars, metadata
	counts []uint32 // number of floats by group; all zero between writes
	at     []uint32 // by node: position of its next sample
	places []uint32 // positions in the frame of all targets' float samples
	stale  int      // number of elements without a group
	whole  bool     // all targets get the complete frame
	columns
}

// columns has the float samples of all targets, one target after the other.
type columns struct {
	refs   []series.Ref
	times  []int64
	values []float64
	starts []int64
}

func (d *deal) small() bool { return cap(d.refs) <= maxPooled && cap(d.groups) <= maxPooled }

// split splits the frame by nodes.
func (w *write) split() {
	f, d := w.frame, &w.deal
	t := w.routes.table
	if len(d.counts) < t.Groups() {
		d.counts = make([]uint32, t.Groups())
	}
	w.assign()
	used := w.mu.state.Used()
	if d.whole = len(used) == 1 && d.stale == 0; d.whole {
		for _, n := range t.Nodes(used[0]) {
			to := &w.target(n).frame
			*to = *f
			to.Sender, to.Seq, to.Series = 0, 0, nil
		}
	} else {
		w.layOut()
		w.dealFloats()
		w.dealRest()
	}
	for _, g := range used {
		d.counts[g] = 0
	}
}

// assign finds the group of each element, and records the use of its series.
func (w *write) assign() {
	f, d := w.frame, &w.deal
	floats, all := len(f.Refs), f.Samples()+len(f.Exemplars)+len(f.Metadata)
	d.groups, d.stale = slices.Grow(d.groups[:0], all)[:all], 0
	w.groupsOf(d.groups, f.Refs)
	for _, g := range d.groups[:floats] {
		if g == none {
			d.stale++
			continue
		}
		n := d.counts[g]
		if n == 0 {
			w.mu.state.Use(g)
		}
		d.counts[g] = n + 1
	}
	rest := d.groups[floats:floats]
	for i := range f.Histograms {
		rest = append(rest, w.groupOf(f.Histograms[i].Ref))
	}
	for i := range f.Exemplars {
		rest = append(rest, w.groupOf(f.Exemplars[i].Ref))
	}
	for i := range f.Metadata {
		rest = append(rest, w.routes.group(ingest.MetadataFingerprint(&f.Metadata[i])))
	}
	for _, g := range rest {
		if g == none {
			d.stale++
		} else {
			w.mu.state.Use(g)
		}
	}
}

// groupsOf returns the group of each series, none if it is unknown.
func (w *write) groupsOf(dst []uint16, refs []series.Ref) {
	dst = dst[:len(refs)]
	pages := *w.router.table.pages.Load()
	epoch, shift, t := w.now, w.routes.shift, w.routes.table
	for i, ref := range refs { // The hot loop: it uses all registers.
		g, n := none, ref.Index()
		if int(n/pageSeries) < len(pages) {
			c := &pages[n/pageSeries].cells[n%pageSeries]
			c.use(epoch)
			shard := c.fp.Load() >> shift
			if c.is(ref) {
				g = t.Group(series.Shard(shard))
			}
		}
		dst[i] = g
	}
}

// groupOf returns the group of one series.
func (w *write) groupOf(ref series.Ref) uint16 {
	var g [1]uint16
	w.groupsOf(g[:], []series.Ref{ref})
	return g[0]
}

// layOut creates the targets and allocates their float samples.
func (w *write) layOut() {
	d, t := &w.deal, w.routes.table
	for _, g := range w.mu.state.Used() {
		for _, n := range t.Nodes(g) {
			w.target(n).floats += int(d.counts[g])
		}
	}
	total := 0
	if len(d.at) < len(w.byNode) {
		d.at = make([]uint32, len(w.byNode))
	}
	for _, t := range w.targets {
		d.at[t.node] = uint32(total)
		total += t.floats
	}
	d.room(total, len(w.frame.Starts) > 0)
	at := 0
	for _, t := range w.targets {
		d.view(&t.frame, at, at+t.floats)
		at += t.floats
	}
}

// room sets the length of the columns.
func (c *columns) room(n int, starts bool) {
	c.refs = slices.Grow(c.refs[:0], n)[:n]
	c.times = slices.Grow(c.times[:0], n)[:n]
	c.values = slices.Grow(c.values[:0], n)[:n]
	c.starts = c.starts[:0]
	if starts {
		c.starts = slices.Grow(c.starts, n)[:n]
	}
}

// view makes f refer to a range of the columns.
func (c *columns) view(f *frame.Frame, from, to int) {
	f.Refs, f.Times, f.Values = c.refs[from:to:to], c.times[from:to:to], c.values[from:to:to]
	if f.Starts = nil; len(c.starts) > 0 {
		f.Starts = c.starts[from:to:to]
	}
}

// dealFloats copies each float sample to its targets: first its position, then one column at a time. Copying all columns at
// once needs more registers than there are, and twice the time.
func (w *write) dealFloats() {
	f, d, t := w.frame, &w.deal, w.routes.table
	d.places = slices.Grow(d.places[:0], len(d.refs))[:len(d.refs)]
	places, at := d.places, d.at
	for i, g := range d.groups[:len(f.Refs)] {
		if g == none {
			continue
		}
		for _, n := range t.Nodes(g) {
			k := at[n]
			at[n] = k + 1
			places[k] = uint32(i)
		}
	}
	pick(d.refs, f.Refs, places)
	pick(d.times, f.Times, places)
	pick(d.values, f.Values, places)
	if len(f.Starts) > 0 {
		pick(d.starts, f.Starts, places)
	}
}

// pick copies the elements at some positions.
func pick[T any](dst, src []T, places []uint32) {
	dst = dst[:len(places)]
	for k, i := range places {
		dst[k] = src[i]
	}
}

// dealRest copies everything except float samples.
func (w *write) dealRest() {
	f, t := w.frame, w.routes.table
	groups := w.deal.groups[len(f.Refs):]
	for i := range f.Histograms {
		if g := groups[i]; g != none {
			for _, n := range t.Nodes(g) {
				to := w.byNode[n]
				to.histograms = append(to.histograms, f.Histograms[i])
			}
		}
	}
	groups = groups[len(f.Histograms):]
	for i := range f.Exemplars {
		if g := groups[i]; g != none {
			for _, n := range t.Nodes(g) {
				to := w.byNode[n]
				to.exemplars = append(to.exemplars, f.Exemplars[i])
			}
		}
	}
	groups = groups[len(f.Exemplars):]
	for i := range f.Metadata {
		for _, n := range t.Nodes(groups[i]) {
			to := w.byNode[n]
			to.metadata = append(to.metadata, f.Metadata[i])
		}
	}
	for _, to := range w.targets {
		to.frame.Histograms, to.frame.Exemplars, to.frame.Metadata = to.histograms, to.exemplars, to.metadata
	}
}
