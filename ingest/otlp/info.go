package otlp

import (
	"math"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// targetInfo is the name of the series with the resource attributes that are not labels of other series.
const targetInfo = "target_info"

// identifying are the attributes that determine job and instance.
var identifying = []string{serviceNamespace, serviceName, serviceInstance}

// maxInfo is the maximum number of samples for one resource in a request; older ones would be for data points hours apart.
const maxInfo = 600

// targetInfo adds samples of target_info for the time range of the resource's data points: one at the last, and enough
// before it that queries find one at any time in the range.
func (d *decoder) targetInfo(at int32) error {
	r := &d.resources[at]
	if r.first == math.MaxUint64 {
		return nil
	}
	if !d.describesTarget(r) {
		return nil
	}
	if d.needsMetadata(d.hash.Sum([]byte(targetInfo))) {
		d.batch.Metadata = append(d.batch.Metadata, frame.Metadata{Metric: targetInfo, Type: string(model.MetricTypeGauge), Help: "Target metadata"})
	}
	run := d.begin()
	p := point{key: r.key}
	step := uint64(max(d.lookback/2, 1))
	from := r.first
	if n := (r.last - r.first) / step; n > maxInfo {
		from += (n - maxInfo) * step
	}
	for ; milliseconds(from) < milliseconds(r.last); from += step {
		p.t = milliseconds(from)
		if err := d.sample(&p, 1); err != nil {
			return err
		}
	}
	p.t = milliseconds(r.last)
	if err := d.sample(&p, 1); err != nil {
		return err
	}
	if err := d.run(run, &p, infoPart, 0); err != nil {
		return err
	}
	d.sources[len(d.sources)-1].of = at
	return nil
}

// surveyAttributes sets the fields of a resource that summarize its attributes.
func (d *decoder) surveyAttributes(r *resource) {
	var err error
	d.pairs, err = d.attributes(d.pairs[:0], d.bytes(r.at), resourceAttributes, d.mostResourceAttributes())
	if err != nil {
		r.invalid, r.identity = true, r.key
		return
	}

	for _, p := range d.pairs {
		identifies := slices.Contains(identifying, string(p.Name))
		if !identifies {
			r.described = true
		} else if len(p.Value) > 0 && string(p.Name) != serviceNamespace {
			r.identified = true
		}
		if identifies || d.promotes(p.Name) {
			r.identity.Hi += d.pairHash(p)
		}
	}
}

// describesTarget reports whether a resource has attributes for the labels of target_info, and a job or an instance.
// It returns true for invalid resources, so that the error is reported with the series.
func (d *decoder) describesTarget(r *resource) bool {
	if r.invalid {
		return true
	}
	if r.identified {
		return r.described || d.settings.KeepIdentifyingResourceAttributes
	}
	if !r.described && !d.settings.KeepIdentifyingResourceAttributes {
		return false
	}
	pairs, err := d.infoPairs(nil, r)
	return err != nil || slices.ContainsFunc(pairs, func(p series.Pair) bool {
		return string(p.Name) == model.JobLabel || string(p.Name) == model.InstanceLabel
	})
}

// infoPairs returns the labels of a resource's target_info.
func (d *decoder) infoPairs(dst []series.Pair, r *resource) ([]series.Pair, error) {
	ignored := identifying
	if d.settings.KeepIdentifyingResourceAttributes {
		ignored = nil
	}
	l, _ := d.resourceLabels(r) // Errors of promoted attributes are reported below.
	if err := d.attributeLayers(d.bytes(r.at), resourceAttributes, ignored); err != nil {
		return dst, badLabels("resource", err)
	}
	d.identity(l)
	d.layer(model.MetricNameLabel, targetInfo, nameRank)
	return d.flatten(dst), nil
}

var _ ingest.Labeler = (*decoder)(nil)
