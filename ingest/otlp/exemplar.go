package otlp

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"sort"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/exemplar"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// example is an exemplar of the current data point.
type example struct {
	frame.Exemplar
	bucket int // index of the bucket in a classic histogram
}

// Labels with the trace in which a value was measured.
const (
	traceID = "trace_id"
	spanID  = "span_id"
)

// exemplar reads an Exemplar message, or records why it is rejected. Its attributes are dropped if they would make it too
// long.
func (d *decoder) exemplar(b []byte) error {
	var e frame.Exemplar
	valued, readable := false, true
	var trace, span []byte
	d.pairs = d.pairs[:0]
	d.forgetText()
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return fmt.Errorf("exemplar: %w", err)
		}
		i = end
		switch f.Num {
		case 2:
			err, e.T = f.Want(protobuf.Fixed64Type), milliseconds(f.V)
		case 3:
			err, e.V, valued = f.Want(protobuf.Fixed64Type), f.Float(), true
		case 6:
			err, e.V, valued = f.Want(protobuf.Fixed64Type), float64(int64(f.V)), true
		case 4:
			err, span = f.Want(protobuf.BytesType), f.B
		case 5:
			err, trace = f.Want(protobuf.BytesType), f.B
		case 7:
			// More attributes would be dropped in any case, since they make the exemplar too long.
			if err = f.Want(protobuf.BytesType); err == nil && len(d.pairs) <= 2*exemplar.ExemplarMaxLabelSetLength {
				var bad error
				d.pairs, bad = d.attribute(d.pairs, f.B)
				readable = readable && bad == nil
			}
		}
		if err != nil {
			return fmt.Errorf("exemplar: %w", err)
		}
	}
	why := ingest.BadExemplar
	if valued && readable {
		e.Labels, why = d.exemplarLabels(trace, span)
	}
	if why != 0 {
		d.batch.Rejections.Add(why, ingest.Counts{Exemplars: 1}, func() string { return "exemplar" })
		return d.use(exemplarBytes)
	}
	d.exemplars = append(d.exemplars, example{Exemplar: e})
	return d.use(exemplarBytes + int64(len(e.Labels)))
}

// exemplarLabels returns labels for the IDs and the attributes in pairs.
func (d *decoder) exemplarLabels(trace, span []byte) (series.Labels, ingest.Reason) {
	ids := make([]series.Pair, 0, 2)
	for name, id := range map[string][]byte{traceID: trace, spanID: span} {
		if slices.ContainsFunc(id, func(c byte) bool { return c != 0 }) {
			ids = append(ids, series.Pair{Name: []byte(name), Value: hex.AppendEncode(nil, id)})
			d.pairs = slices.DeleteFunc(d.pairs, func(p series.Pair) bool { return string(p.Name) == name })
		}
	}
	size, runes, ok := measure(ids)
	if !ok || runes > exemplar.ExemplarMaxLabelSetLength {
		return nil, ingest.ExemplarTooLong
	}
	more, moreRunes, ok := measure(d.pairs)
	if !ok {
		return nil, ingest.BadExemplar
	}
	if runes+moreRunes <= exemplar.ExemplarMaxLabelSetLength {
		ids = append(ids, d.pairs...)
		size += more
	}
	if len(ids) == 0 {
		return nil, 0
	}
	ls, err := series.FromPairs(make(series.Labels, 0, size), ids)
	if err != nil {
		return nil, ingest.BadExemplar
	}
	return ls, 0
}

// measure returns the total size and number of characters of labels; ok is false if one is not a valid label.
func measure(pairs []series.Pair) (size, runes int, ok bool) {
	for _, p := range pairs {
		if len(p.Name) == 0 || !utf8.Valid(p.Name) || !utf8.Valid(p.Value) {
			return 0, 0, false
		}
		size += len(p.Name) + len(p.Value) + 4
		runes += utf8.RuneCount(p.Name) + utf8.RuneCount(p.Value)
	}
	return size, runes, true
}

// takeExemplars moves the exemplars of the data point to the columns, sorted by time.
func (d *decoder) takeExemplars() {
	if len(d.exemplars) == 0 {
		return
	}
	slices.SortStableFunc(d.exemplars, func(a, b example) int { return cmp.Compare(a.T, b.T) })
	for _, e := range d.exemplars {
		d.batch.Exemplars = append(d.batch.Exemplars, e.Exemplar)
	}
	d.exemplars = d.exemplars[:0]
}

// spread assigns each exemplar to its bucket, and sorts them by bucket.
func (d *decoder) spread(bounds []float64) {
	if len(d.exemplars) == 0 {
		return
	}
	for i := range d.exemplars {
		e := &d.exemplars[i]
		e.bucket = sort.Search(len(bounds), func(b int) bool { return !(e.V > bounds[b]) }) // NaN is in the first bucket.
	}
	slices.SortStableFunc(d.exemplars, func(a, b example) int {
		return cmp.Or(cmp.Compare(a.bucket, b.bucket), cmp.Compare(a.T, b.T))
	})
}
