package exposition

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Reader reads the texts of one source, one after another, and remembers its series.
type Reader struct {
	hasher *ingest.Hasher
	rules  *Rules
	format formats
	out    Samples
	read   uint32 // number of the current Read
	good   uint32 // number of the last Read without an error that changed the list of series

	text   text      // the last text without an error, if the next one can be compared with it
	spare  text      // memory for the next text
	series []*Series // series of the float samples in the last successful Read
	native []*Series // series of its histograms
	gone   bool      // the last Read was empty, so the source has no series at the moment
	counts counts    // counts of the last successful Read
	next   struct{ series, native []*Series }
	// For the current Read: the number of samples that count for the limit, whether the last sample is of a new series,
	// and whether a limit is exceeded.
	taken          int
	fresh, limited bool
	kind           metricType
	// the last type and unit in the text
	typeName, unit string

	size       size
	known      index
	keep       int // number of unused Reads for which the index is kept
	stamps     map[stamp]struct{}
	slab       slab
	dictionary dictionary
	set        series.Labels // scratch memory
	proto      *protoReader  // nil until the source sends protobuf
	exemplars  exemplars
	families   families
	all        atomic.Pointer[[]frame.Metadata]

	builder *labels.Builder
	scratch labels.ScratchBuilder
	symbols *labels.SymbolTable
	plain   bool // use only Prometheus' parsers
}

type counts struct{ exposed, kept, duplicates int }

// stamp identifies a sample of a series that has several samples in one text.
type stamp struct {
	series *Series
	time   int64
}

// NewReader returns a Reader for a source. All Readers that write the same series must share a hasher.
func NewReader(h *ingest.Hasher, rules *Rules) *Reader {
	r := &Reader{
		hasher: h, read: 1, good: 1, stamps: map[stamp]struct{}{},
		builder: labels.NewBuilder(labels.EmptyLabels()), scratch: labels.NewScratchBuilder(16), symbols: labels.NewSymbolTable(),
	}
	r.exemplars.builder = labels.NewScratchBuilder(4)
	r.SetRules(rules)
	return r
}

// SetRules changes the rules for later Reads. Series whose stored labels change are Gone in the next Read.
func (r *Reader) SetRules(rules *Rules) {
	r.rules, r.format = rules, formats{}
	r.text, r.spare, r.known = text{}, text{}, index{}
}

// Metadata returns the metadata of all families, sorted by name. It may be called at any time.
func (r *Reader) Metadata() []frame.Metadata {
	if all := r.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Read reads a text of the source. An empty text has no series, whatever its content type. Use it for a failed scrape:
// all series are then Gone.
//
// With an error, only the counts of the Samples are set, up to the error. The next Read is compared with the last one
// without an error.
func (r *Reader) Read(body []byte, contentType string) (*Samples, error) {
	r.out.reset()
	r.exemplars.begin()
	if len(body) == 0 {
		r.leave()
		return &r.out, nil
	}
	f := r.format.of(contentType, r.rules)
	if r.plain {
		f = other
	}
	if f == promText && body[len(body)-1] != '\n' {
		body = append(body[:len(body):len(body)], '\n')
	}
	if r.size.begin(f, body) && f != other {
		if r.text.format == f && r.same(body) {
			return &r.out, nil
		}
		r.begin()
		if r.changed(f, body) {
			r.finish()
			r.dropPaddedText()
			return &r.out, nil
		}
	}
	r.begin()
	r.known.need(r)
	r.text = text{}
	if err := r.parse(body, contentType); err != nil {
		r.fail()
		return &r.out, err
	}
	r.finish()
	return &r.out, nil
}

// begin resets the state to read a text from its beginning.
func (r *Reader) begin() {
	r.read++
	r.size.now = r.size.base
	r.exemplars.undo()
	r.out.reset()
	r.slab = slab{}
	r.next.series, r.next.native = r.next.series[:0], r.next.native[:0]
	r.taken, r.limited, r.kind, r.typeName, r.unit = 0, false, otherType, "", ""
	clear(r.stamps)
	r.families.begin(r.Metadata())
}

// fail resets everything except the counts after an error.
func (r *Reader) fail() {
	r.exemplars.undo()
	c := r.out
	r.out.reset()
	r.out.Exposed, r.out.Kept, r.out.Added, r.out.Duplicates = c.Exposed, c.Kept, c.Added, c.Duplicates
	r.families.prune()
	r.prune()
	if r.size.err != nil || r.size.now > maxScratch {
		r.freeScratch()
	}
}

// freeScratch frees the memory that a large text with an error has left behind.
func (r *Reader) freeScratch() {
	o := &r.out
	r.out = Samples{Exposed: o.Exposed, Kept: o.Kept, Added: o.Added, Duplicates: o.Duplicates}
	r.known, r.spare, r.next.series, r.next.native = index{}, text{}, nil, nil
	r.stamps, r.slab, r.set, r.proto = map[stamp]struct{}{}, slab{}, nil, nil
	r.builder, r.scratch = labels.NewBuilder(labels.EmptyLabels()), labels.NewScratchBuilder(16)
	r.exemplars = exemplars{last: maps.Collect(maps.All(r.exemplars.last)), builder: labels.NewScratchBuilder(4)}
	r.families.seen, r.families.byName = nil, maps.Collect(maps.All(r.families.byName))
	r.trimDictionary()
}

// leave handles an empty text. The Reader still remembers the series for when the source is back.
func (r *Reader) leave() {
	r.read++
	r.out.Same = r.gone || len(r.series)+len(r.native) == 0
	if !r.gone {
		r.tellGone(func(*Series) bool { return true })
	}
	r.gone = true
}

// tellGone adds the series of the last successful Read that have disappeared and need a stale marker.
func (r *Reader) tellGone(left func(*Series) bool) {
	for _, list := range [][]*Series{r.series, r.native} {
		for _, s := range list {
			if !s.lasting && s.told != r.read && left(s) {
				s.told = r.read // The list may have the series twice.
				r.out.Gone = append(r.out.Gone, s)
			}
		}
	}
}

// finish compares the text with the last Read without an error.
func (r *Reader) finish() {
	if !r.gone {
		r.tellGone(func(s *Series) bool { return s.read != r.read || s.timed })
	}
	r.out.Same = !r.gone && len(r.out.Gone) == 0 && slices.Equal(r.series, r.next.series) && slices.Equal(r.native, r.next.native)
	r.gone = false
	r.series, r.next.series = r.next.series, r.series
	r.native, r.next.native = r.next.native, r.native
	clear(r.next.series)
	clear(r.next.native)
	for _, list := range [][]*Series{r.series, r.native} {
		for _, s := range list {
			s.good, s.lasting = r.read, s.timed
		}
	}
	r.good, r.size.kept = r.read, r.size.now
	r.out.Series, r.slab, r.set = r.series, slab{}, nil
	r.counts = counts{r.out.Exposed, r.out.Kept, r.out.Duplicates}
	if r.families.finish(&r.out) {
		r.all.Store(new(r.families.list()))
	}
	r.exemplars.prune(r.good, r.counts.exposed)
	r.prune()
}
