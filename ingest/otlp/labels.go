package otlp

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

// layer is a label from one of several sources. For each name the source with the highest rank wins, and an empty value
// removes the label.
type layer struct {
	series.Pair
	rank rank
}

type rank int32

// The sources of labels, by ascending rank. Promoted resource attributes come first, in their order.
const (
	attributeRank rank = 1<<30 + iota
	identityRank
	scopeAttributeRank
	scopeRank
	metadataRank
	boundRank
	nameRank
)

// name is the label name of an attribute, or the reason why there is none.
type name struct {
	label []byte
	err   error
}

// resourceLabels are the common labels of all series of a resource.
type resourceLabels struct {
	job, instance []byte
	promoted      []layer
	err           error
}

// scopeLabels are the labels of an instrumentation scope.
type scopeLabels struct {
	layers []layer
	err    error
}

// pointLabels are the labels of a data point.
type pointLabels struct {
	known  bool
	point  int32
	layers []layer
	err    error
}

const (
	// maxNameBytes is the maximum length of a metric name, a unit or an attribute name. Translating a name takes many times its
	// length.
	maxNameBytes = 16 << 10
	// maxNames is the size of the cache of label names.
	maxNames = 4096
)

// The resource attributes that determine job and instance.
const (
	serviceName      = "service.name"
	serviceNamespace = "service.namespace"
	serviceInstance  = "service.instance.id"
)

// Fields of the attributes in their messages.
const (
	resourceAttributes = 1
	scopeAttributes    = 3
	anyField           = 0 // the data has only attributes
)

// AppendPairs implements ingest.Labeler.
func (d *decoder) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	from := &d.sources[run]
	if from.part == infoPart {
		return d.infoPairs(dst, &d.resources[from.of])
	}
	m := &d.metrics[from.of]
	s := &d.scopes[m.scope]
	family, err := d.family(m)
	if err != nil {
		return dst, err
	}
	r, err := d.resourceLabels(&d.resources[s.resource])
	if err != nil {
		return dst, err
	}
	own, err := d.pointLabels(m, from)
	if err != nil {
		return dst, err
	}
	d.layers = append(append(d.layers[:0], own...), r.promoted...)
	d.identity(r)
	if d.settings.PromoteScopeMetadata {
		more, err := d.scopeLabels(s)
		if err != nil {
			return dst, err
		}
		d.layers = append(d.layers, more...)
	}
	if m.delta {
		d.layer(series.TemporalityLabel, series.Delta, metadataRank)
	} else {
		d.layer(series.TemporalityLabel, "", metadataRank) // No attribute may forge the mark.
	}
	if d.typeUnit {
		d.layer(model.MetricTypeLabel, d.typeLabel(m.kind), metadataRank)
		if unit := d.unitLabel(string(m.unit)); unit != "" {
			d.layer(model.MetricUnitLabel, unit, metadataRank)
		}
	}
	switch from.part {
	case sumPart:
		family += "_sum"
	case countPart:
		family += "_count"
	case bucketPart:
		family += "_bucket"
		d.layer(model.BucketLabel, formatBound(from.bound), boundRank)
	case quantilePart:
		d.layer(model.QuantileLabel, formatBound(from.bound), boundRank)
	}
	d.layer(model.MetricNameLabel, family, nameRank)
	return d.flatten(dst), nil
}

// pointLabels returns the labels from the attributes of a data point. They are computed once for all of its series, which are
// adjacent.
func (d *decoder) pointLabels(m *metric, of *source) ([]layer, error) {
	l := &d.last
	if !l.known || l.point != of.point {
		l.known, l.point, l.err = true, of.point, nil
		if err := d.attributeLayers(d.bytes(of.attributes), anyField, nil); err != nil {
			l.err = badLabels(d.describeMetric(m), err)
		}
		l.layers = append(l.layers[:0], d.layers...)
	}
	return l.layers, l.err
}

// clip shortens a text from the request for an error, without copying all of it.
func clip(b []byte) string { return ingest.Clip(excerpt.Head(b, 1<<10, "")) }

func formatBound(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

// badLabels rejects the series of a metric or resource because of an attribute.
func badLabels(of string, err error) error {
	if e, ok := errors.AsType[*ingest.Error](err); ok {
		return e
	}
	return ingest.Errorf(ingest.BadMetric, "%s: %s", of, err)
}

func (d *decoder) layer(name, value string, r rank) {
	d.layers = append(d.layers, layer{series.Pair{Name: []byte(name), Value: []byte(value)}, r})
}

// identity adds job and instance.
func (d *decoder) identity(r *resourceLabels) {
	if len(r.job) > 0 {
		d.layers = append(d.layers, layer{series.Pair{Name: []byte(model.JobLabel), Value: r.job}, identityRank})
	}
	if len(r.instance) > 0 {
		d.layers = append(d.layers, layer{series.Pair{Name: []byte(model.InstanceLabel), Value: r.instance}, identityRank})
	}
}

// flatten appends the resulting labels of all layers.
func (d *decoder) flatten(dst []series.Pair) []series.Pair {
	slices.SortStableFunc(d.layers, func(a, b layer) int {
		return cmp.Or(bytes.Compare(a.Name, b.Name), cmp.Compare(b.rank, a.rank))
	})
	for i, l := range d.layers {
		// Duplicate attributes of the same rank are kept, so that the Writer reports the sender's error.
		if len(l.Value) > 0 && (i == 0 || l.rank == d.layers[i-1].rank || !bytes.Equal(l.Name, d.layers[i-1].Name)) {
			dst = append(dst, l.Pair)
		}
	}
	return dst
}

// attributeLayers resets the layers to the attributes in b. If names may not have all characters, several attributes may
// become the same label; then its value is their values joined with semicolons.
func (d *decoder) attributeLayers(b []byte, num int, ignored []string) (err error) {
	d.layers = d.layers[:0]
	if d.pairs, err = d.attributes(d.pairs[:0], b, num, d.mostLabels); err != nil {
		return err
	}
	pairs := d.pairs
	slices.SortStableFunc(pairs, func(a, b series.Pair) int { return bytes.Compare(a.Name, b.Name) })
	for _, p := range pairs {
		if string(p.Name) == model.MetricNameLabel || slices.Contains(ignored, string(p.Name)) {
			continue
		}
		if !d.utf8 {
			if p.Name, err = d.name(p.Name); err != nil {
				return err
			}
		}
		d.layers = append(d.layers, layer{p, attributeRank})
	}
	if !d.utf8 {
		d.join()
	}
	d.layers = slices.DeleteFunc(d.layers, func(l layer) bool { return len(l.Value) == 0 })
	return nil
}

// join merges attributes with the same label name.
func (d *decoder) join() {
	slices.SortStableFunc(d.layers, func(a, b layer) int { return bytes.Compare(a.Name, b.Name) })
	joined, own := d.layers[:0], false // The last value may be appended to.
	for _, l := range d.layers {
		last := len(joined) - 1
		switch {
		case last < 0 || !bytes.Equal(joined[last].Name, l.Name):
			joined, own = append(joined, l), false
		case len(joined[last].Value) == 0:
			joined[last] = l
		default:
			d.warn(collision, d.hash.Sum(l.Name), func() string {
				return fmt.Sprintf("several attributes become the label %q; their values are joined with semicolons", clip(l.Name))
			})
			v := joined[last].Value
			if !own {
				v, own = slices.Clone(v), true
			}
			joined[last].Value = append(append(v, ';'), l.Value...)
		}
	}
	d.layers = joined
}

// name returns the label name of an attribute. A request has few different ones, so they are cached.
func (d *decoder) name(attribute []byte) ([]byte, error) {
	if len(attribute) > maxNameBytes {
		return nil, ingest.Errorf(ingest.LabelNameTooLong, "%d bytes in attribute %q", len(attribute), clip(attribute))
	}
	n, ok := d.names[string(attribute)]
	if !ok {
		if d.names == nil || len(d.names) == maxNames {
			d.names = map[string]name{}
		}
		var label string
		label, n.err = d.translation.label(string(attribute))
		n.label = []byte(label)
		d.names[string(attribute)] = n
	}
	return n.label, n.err
}

// resourceLabels returns the labels of a resource, computed once.
func (d *decoder) resourceLabels(r *resource) (*resourceLabels, error) {
	if r.labels != nil {
		return r.labels, r.labels.err
	}
	l := &resourceLabels{}
	r.labels = l
	pairs, err := d.attributes(nil, d.bytes(r.at), resourceAttributes, d.mostResourceAttributes())
	if err != nil {
		l.err = err
		return l, err
	}
	get := func(name string) ([]byte, bool) {
		i := slices.IndexFunc(pairs, func(p series.Pair) bool { return string(p.Name) == name })
		if i < 0 {
			return nil, false
		}
		return pairs[i].Value, true
	}
	var named bool
	if l.job, named = get(serviceName); named {
		if namespace, ok := get(serviceNamespace); ok {
			l.job = slices.Concat(namespace, []byte{'/'}, l.job)
		}
	}
	l.instance, _ = get(serviceInstance)
	for i, p := range pairs {
		if !d.promotes(p.Name) {
			continue
		}
		if p.Name, err = d.name(p.Name); err != nil {
			l.err = badLabels("resource", err)
			break
		}
		if l.promoted = append(l.promoted, layer{p, rank(i)}); len(l.promoted) > d.mostLabels {
			l.err = tooManyLabels(d.mostLabels)
			break
		}
	}
	if err := d.use(int64(len(d.text)) + layerBytes*int64(cap(l.promoted))); err != nil {
		l.err = err
	}
	return l, l.err
}

// scopeLabels returns the labels of a scope, computed once.
func (d *decoder) scopeLabels(s *scope) ([]layer, error) {
	if s.labels == nil {
		s.labels = &scopeLabels{}
		s.labels.layers, s.labels.err = d.readScope(s)
	}
	return s.labels.layers, s.labels.err
}

func (d *decoder) readScope(s *scope) (layers []layer, err error) {
	var name, version []byte
	b := d.bytes(s.at)
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return nil, badLabels("scope", err)
		}
		i = end
		switch f.Num {
		case 1:
			name = f.B
		case 2:
			version = f.B
		}
	}
	if len(name) == 0 {
		return nil, nil
	}
	pairs, err := d.attributes(nil, b, scopeAttributes, d.mostLabels)
	if err != nil {
		return nil, err
	}
	if err := d.use(int64(len(d.text)+len(b)) + layerBytes*int64(len(pairs)+3)); err != nil {
		return nil, err
	}
	at := map[string]int{} // The last attribute with a name counts.
	for _, p := range pairs {
		if p.Name, err = d.name(slices.Concat([]byte("otel_scope_"), p.Name)); err != nil {
			return nil, badLabels("scope "+clip(name), err)
		}
		l := layer{p, scopeAttributeRank}
		if i, ok := at[string(p.Name)]; ok {
			layers[i] = l
			continue
		}
		at[string(p.Name)] = len(layers)
		layers = append(layers, l)
	}
	layers = slices.DeleteFunc(layers, func(l layer) bool { return len(l.Value) == 0 })
	for name, value := range map[string][]byte{"otel_scope_name": name, "otel_scope_version": version, "otel_scope_schema_url": s.schemaURL} {
		layers = append(layers, layer{series.Pair{Name: []byte(name), Value: value}, scopeRank})
	}
	return layers, nil
}
