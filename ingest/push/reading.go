package push

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/excerpt"
	"github.com/barograph-db/barograph/storage/scope"
)

// reading is what makes a push cheap that is like one before: the reader knows the series of each line, and a shape that passed the
// checks once needs none. It is dropped some time after the last push.
type reading struct {
	reader *exposition.Reader
	last   *shape // of the push before; nil: another text was read since
	// shapes are those of the pushers that share the group, or of the texts of one.
	shapes           map[shapeKey]*shape
	success, failure *member
	violation        error // of the first series that has another value for a forced label
}

// maxShapes are remembered for a group.
const maxShapes = 64

// shapeKey stands for the series of a text in their order.
type shapeKey struct {
	series   ingest.Key
	replaces bool
}

const (
	textType     = "text/plain; version=0.0.4"
	protobufType = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
)

// body is what was pushed.
type body struct {
	data     []byte
	protobuf bool
	replaces bool    // PUT, not POST
	free     func()  // is called once the data have been read
	limits   *limits // nil: there are none
}

func (g *group) newReading(n names) (*reading, error) {
	r := &reading{shapes: map[shapeKey]*shape{}}
	index := g.index()
	var err error
	if r.success, r.failure, err = g.own(index); err != nil {
		return nil, err
	}
	type pair struct {
		name, value string
		forced      bool
	}
	var own []pair
	for name, value := range g.key.Labels {
		own = append(own, pair{name, value, g.scope.Labels().Has(name)})
	}
	r.reader = exposition.NewReader(g.hasher, &exposition.Rules{
		Names:  n.scheme(),
		Parser: g.view.parser,
		Labels: func(exposed labels.Labels, b *labels.Builder) bool {
			for _, p := range own {
				if p.forced && r.violation == nil && exposed.Get(p.name) != "" && exposed.Get(p.name) != p.value {
					r.violation = outOfScope(exposed, &scope.Violation{Matcher: labels.MustNewMatcher(labels.MatchEqual, p.name, p.value)})
				}
				b.Set(p.name, p.value)
			}
			name := b.Get(model.MetricNameLabel)
			return name != pushTime && name != failureTime // These are the group's own.
		},
	})
	return r, nil
}

// index has the members by the keys of their stored series.
func (g *group) index() map[ingest.Key]*member {
	index := make(map[ingest.Key]*member, len(g.members))
	for _, m := range g.members {
		index[m.series.Key] = m
	}
	return index
}

// read returns the samples of a push, and which members they are of. same says that the push before was alike.
func (g *group) read(b body, n names) (s *shape, samples *exposition.Samples, same bool, err error) {
	defer func() {
		if err == nil {
			g.lastDropped = s.dropped
			g.countDropped()
		}
	}()
	if err := b.limits.admit(b, g.key); err != nil {
		return nil, nil, false, err
	}
	if g.reading == nil {
		if g.reading, err = g.newReading(n); err != nil {
			return nil, nil, false, err
		}
	}
	r := g.reading
	contentType := textType
	if b.protobuf {
		contentType = protobufType
	}
	last := r.last
	r.last = nil
	samples, err = r.reader.Read(b.data, contentType)
	if r.violation != nil { // The caller drops the reading, which now knows that series.
		return nil, nil, false, r.violation
	}
	plain := err == nil && len(samples.Times) == 0 && samples.Duplicates == 0 && (b.protobuf || len(b.data) == 0 || b.data[len(b.data)-1] == '\n')
	known := plain && len(samples.Metadata) == 0
	if known && samples.Same && last != nil && last.holds(g, b.replaces) {
		return last, samples, true, nil
	}
	if known {
		if s = r.shapes[keyOf(samples, b.replaces)]; s != nil && s.holds(g, b.replaces) {
			return s, samples, false, nil
		}
	}
	found, bad := judge(b, plain, g.key, g.others(b.replaces), n)
	if bad != nil {
		return nil, nil, false, bad
	}
	if found.body != nil {
		samples, err = r.reader.Read(found.body, contentType)
	}
	if err = cmp.Or(r.violation, err); err != nil {
		return nil, nil, false, err
	}
	if g.view.rules != nil || !g.view.plain() {
		g.dropped = map[int]int{}
	}
	s, err = g.shape(samples, found, b.replaces)
	dropped := g.dropped
	if g.dropped = nil; err != nil {
		return nil, nil, false, contradiction{err}
	}
	s.dropped = dropped
	if err := b.limits.fit(g, s); err != nil {
		return nil, nil, false, err
	}
	if len(r.shapes) >= maxShapes {
		clear(r.shapes)
	}
	r.shapes[keyOf(samples, b.replaces)] = s
	return s, samples, false, nil
}

// countDropped counts the samples that relabeling drops of a push like the last one.
func (g *group) countDropped() {
	for rule, n := range g.lastDropped {
		if rule != relabeling.Kept {
			g.view.rules.Count(rule, n)
		}
	}
}

// droppedSamples returns how many samples all relabeling drops of a push like the last one.
func (g *group) droppedSamples() (sum int) {
	for _, n := range g.lastDropped {
		sum += n
	}
	return sum
}

// holds reports whether a push of this shape needs no check: that of a post looked at the other families.
func (s *shape) holds(g *group, replaces bool) bool {
	return s.replaces == replaces && (replaces || s.kinds == g.kinds)
}

// keyOf hashes the keys of all series, which are hashes under secrets themselves.
func keyOf(samples *exposition.Samples, replaces bool) shapeKey {
	const odd = 0x9e3779b97f4a7c15
	k := shapeKey{replaces: replaces}
	add := func(s *exposition.Series) {
		k.series.Hi, k.series.Lo = k.series.Hi*odd+s.Key.Hi, k.series.Lo*odd+s.Key.Lo
	}
	for _, s := range samples.Series {
		add(s)
	}
	k.series.Hi++ // A float is no histogram.
	for i := range samples.Histograms {
		add(samples.Histograms[i].Series)
	}
	return k
}

// shape finds the members of a text that passed the checks.
func (g *group) shape(samples *exposition.Samples, found *findings, replaces bool) (*shape, error) {
	delete(found.kinds, pushTime)
	delete(found.kinds, failureTime)
	s := &shape{
		families: g.learn(found.kinds),
		order:    make([]*member, 0, len(samples.Series)+len(samples.Histograms)), floats: len(samples.Series),
		replaces: replaces, moment: &moment{},
	}
	s.kinds = g.kinds
	if n := cap(s.order) + len(found.added); len(g.members) <= 2 { // All are new, but for the times of pushes.
		g.fresh = make([]member, n)
		g.members = slices.Grow(g.members, n)
	}
	index := g.index()
	taken := make(map[*member]bool, cap(s.order))
	add := func(pushed *exposition.Series) error {
		m, err := g.find(index, pushed)
		if err != nil {
			return err
		}
		if m != nil && taken[m] { // Relabelling has made one series of two: the first counts.
			m = nil
		}
		taken[m] = true
		s.order = append(s.order, m)
		return nil
	}
	for _, pushed := range samples.Series {
		if err := add(pushed); err != nil {
			return nil, err
		}
	}
	for i := range samples.Histograms {
		if err := add(samples.Histograms[i].Series); err != nil {
			return nil, err
		}
	}
	if len(found.added) == 0 {
		return s, nil
	}
	places := make(map[ingest.Key]int, len(samples.Series))
	for i, pushed := range samples.Series {
		places[pushed.Key] = i
	}
	for _, a := range found.added {
		if err := g.complete(s, places, index, taken, a); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// complete adds a series to a shape that the text lacks. places has the positions of the text's samples.
func (g *group) complete(s *shape, places map[ingest.Key]int, index map[ingest.Key]*member, taken map[*member]bool, a added) error {
	pushed, err := exposition.NewSeries(g.hasher, a.labels)
	if err != nil {
		return err
	}
	like := -1
	if !a.like.IsEmpty() {
		other, err := exposition.NewSeries(g.hasher, a.like)
		if err != nil {
			return err
		}
		if at, ok := places[other.Key]; ok {
			like = at
		}
	}
	m, err := g.find(index, pushed)
	if m == nil || taken[m] || err != nil {
		return err
	}
	taken[m] = true
	s.added = append(s.added, addedMember{member: m, like: like})
	return nil
}

// describe says what is wrong with a push, in one short line. The middle of a long one is left out, where the labels are.
func describe(err error) string {
	const head, tail = 400, 200
	text, _, more := strings.Cut(strings.TrimSpace(err.Error()), "\n")
	text = excerpt.Ends(text, head, tail, " ... ")
	if more {
		text += " (and more)"
	}
	return text
}

// names says which names of metrics and labels are taken.
type names struct{ utf8 bool }

func (n names) scheme() model.ValidationScheme {
	if n.utf8 {
		return model.UTF8Validation
	}
	return model.LegacyValidation
}
