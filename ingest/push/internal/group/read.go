package group

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/scope"
)

// reader parses the texts of a group. It remembers their series and metadata, so it is dropped when a push is not stored.
type reader struct {
	*exposition.Reader
	violation error // of the first series that has another value for a forced label
}

func (g *Group) newReader(names model.ValidationScheme) *reader {
	type pair struct {
		name, value string
		forced      bool
	}
	var own []pair
	for name, value := range g.Key.Labels {
		own = append(own, pair{name, value, g.scope.Labels().Has(name)})
	}

	r := &reader{}
	addOwnLabels := func(exposed labels.Labels, b *labels.Builder) (keep bool) {
		for _, p := range own {
			if p.forced && r.violation == nil && exposed.Get(p.name) != "" && exposed.Get(p.name) != p.value {
				r.violation = outOfScope(exposed, &scope.Violation{Matcher: labels.MustNewMatcher(labels.MatchEqual, p.name, p.value)})
			}
			b.Set(p.name, p.value)
		}
		name := b.Get(model.MetricNameLabel)
		return name != check.PushTime && name != check.FailureTime
	}
	r.Reader = exposition.NewReader(g.opts.Hasher, &exposition.Rules{Names: names, Parser: g.view.parser, Labels: addOwnLabels})
	return r
}

// readPush returns the samples in the body of a push, without invalid histograms.
func (r *reader) readPush(p *Push, body []byte) (*exposition.Samples, error) {
	samples, err := r.Read(body, p.Body.ContentType())
	if err != nil {
		return samples, err
	}

	p.InvalidHistograms = nil
	samples.Histograms = slices.DeleteFunc(samples.Histograms, func(h exposition.Histogram) bool {
		return !h.Normalize(p.Body.Limits.MaxBuckets, &p.InvalidHistograms)
	})
	return samples, nil
}

// Read finds the shape and the values of a scanned push. Its error is a check.Contradiction if the failure is to be recorded
// (Refuse), an *ingest.Error for a limit, and otherwise says why the body is invalid. It may be called again after Load.
func (g *Group) Read(p *Push) (err error) {
	if p.Imported != nil && g.pushed > p.Imported.Pushed {
		return ErrPushedSince
	}
	p.covers = nil

	if p.shape = g.knownShape(p); p.shape == nil {
		g.openForPush()
		if p.shape, err = g.parse(p); err != nil {
			g.reader = nil
			return err
		}
	}
	p.joining = p.shape.joining()
	if err = g.checkSize(p); err != nil {
		g.discard(p)
	}
	return err
}

// discard forgets what reading a push that is refused has added to the group.
func (g *Group) discard(p *Push) {
	g.forgetShapes(func(s *shape) bool { return s == p.shape })
	g.reader = nil
	g.pruneFamilies()
}

// knownShape returns the shape for the pattern of a push, or nil.
func (g *Group) knownShape(p *Push) *shape {
	if g.overlapping.Load() > 0 { // Series can be claimed only by their members.
		g.open()
	}
	if g.state == Packed {
		if s := g.packed.shape; s != nil && s.pattern == p.pattern {
			return s
		}
		return nil
	}
	if s := g.shapes.byPattern[p.pattern]; s != nil && s.current(g) {
		return s
	}
	return nil
}

// parse reads a body in full, and checks it unless its series and metadata are those of a known shape.
func (g *Group) parse(p *Push) (*shape, error) {
	if err := p.tidy(); err != nil {
		return nil, err
	}
	if err := p.Body.Admit(); err != nil {
		return nil, err
	}
	if g.reader == nil {
		g.reader = g.newReader(p.Body.Names)
	}
	samples, err := g.reader.readPush(p, p.Body.Data)
	if g.reader.violation != nil {
		return nil, g.reader.violation
	}

	wasRead := err == nil && len(samples.Times) == 0 && samples.Duplicates == 0 && p.Body.Complete()
	if wasRead && len(samples.Metadata) == 0 {
		if s := g.shapes.bySeries[seriesSum(samples, p.Replaces)]; s != nil && s.current(g) {
			g.setPattern(s, p.takeSamples(samples))
			return s, nil
		}
	}

	// The errors of the Pushgateway's libraries come before those of the reader, since users know them.
	var others check.Others
	if !p.Replaces {
		others = g.keptType
	}
	found, invalid := p.Body.Check(wasRead, others)
	if invalid != nil {
		return nil, invalid
	}
	if found.Body != nil {
		p.pattern = 0
		samples, err = g.reader.readPush(p, found.Body)
	}
	if err = cmp.Or(g.reader.violation, err); err != nil {
		return nil, err
	}

	s, err := g.newShape(samples, found)
	if err != nil {
		g.byKey = nil
		g.pruneFamilies()
		return nil, check.Contradiction{Err: err}
	}
	s.replaces, s.pattern, s.seriesSum = p.Replaces, p.takeSamples(samples), seriesSum(samples, p.Replaces)
	if g.scope == nil { // All users share the metadata of a metric.
		s.metadata = slices.Clone(samples.Metadata)
	}
	g.addShape(s)
	g.evictShapes(s)
	return s, nil
}

// takeSamples copies the values that a reader has found. It returns the pattern, or 0 if scanning has found other values.
func (p *Push) takeSamples(samples *exposition.Samples) (pattern uint64) {
	identical := func(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }
	if len(samples.Histograms) > 0 || !slices.EqualFunc(p.values, samples.Values, identical) {
		p.pattern = 0
	}
	p.values, p.histograms = append(p.values[:0], samples.Values...), slices.Clone(samples.Histograms)
	return p.pattern
}

// seriesSum hashes the keys of all series in their order. The keys are hashes with secret seeds themselves.
func seriesSum(samples *exposition.Samples, replaces bool) (sum uint64) {
	const odd = 0x9e3779b97f4a7c15
	add := func(s *exposition.Series) { sum = bits.RotateLeft64(sum*odd, 29) + s.Key.Hi + s.Key.Lo*odd }
	for _, s := range samples.Series {
		add(s)
	}
	sum++ // A float is no histogram.
	for i := range samples.Histograms {
		add(samples.Histograms[i].Series)
	}
	if replaces {
		return ^sum
	}
	return sum
}

// checkSize rejects a push after which the group would have too many series. Series that are about to end, since a push has left
// them out, have a limit of the same size: a push may replace all series of a full group.
func (g *Group) checkSize(p *Push) error {
	limit := p.Body.Limits.MaxSeries
	if p.joining == 0 || len(g.members)+p.joining <= limit {
		return nil
	}

	staying, ending := 0, 0
	replaced := make(map[*family]bool, len(p.shape.families))
	for _, part := range p.shape.families {
		replaced[part.family] = true
		if !part.family.own() {
			staying += len(part.members)
		}
	}
	g.markAll(p.shape.members)
	for _, m := range g.members {
		switch {
		case m.mark == g.marks || m.family.own():
		case m.ends == 0 && !p.Replaces && !replaced[m.family]:
			staying++
		default:
			ending++
		}
	}

	switch {
	case staying > limit:
		return check.TooLarge(staying, limit)
	case ending > limit:
		return ingest.Errorf(ingest.PushGroupTooLarge, "%d series of earlier pushes have not ended yet, the limit is %d", ending, limit)
	}
	return nil
}

// Refuse turns a push that could not be read into one that stores only the time of that failure. The group remembers the reason.
func (g *Group) Refuse(p *Push, reason string) error {
	g.open()
	b, err := g.newShapeBuilder(0)
	if err != nil {
		return err
	}
	b.shape.setFamilies(nil)

	p.shape, p.joining, p.Imported = b.shape, b.shape.joining(), nil
	p.refusal = &Refusal{Reason: strings.Clone(excerpt.Head(reason, maxReasonBytes, "…")), Scope: g.Scope()}
	return nil
}
