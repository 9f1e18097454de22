package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
)

// maxAnnotations is the most warnings and infos that are sent, each. The rest are counted.
const maxAnnotations = 10

// response is what a handler returns when it did not fail.
type response struct {
	// data is nil for 204 No Content, an encoder, or any value for encoding/json.
	data     any
	warnings annotations.Annotations
	coverage coverage.Coverage
	// query is the query's text, in which warnings name positions.
	query string
	// done is called after the data was written; it may be nil.
	done func()
}

// encoder is data that appends its own JSON, for answers that may be large.
type encoder interface{ encode(b *body) }

// errTruncated has the text that clients know. Some compare the whole text when they ask for names and values of
// labels, so only warnings of queries add the numbers.
var errTruncated = errors.New("results truncated due to limit")

// write writes the response in its envelope. If it returns an error, nothing was sent yet.
func (a response) write(b *body) error {
	b.buf = append(b.buf, `{"status":"success","data":`...)
	if e, ok := a.data.(encoder); ok {
		e.encode(b)
	} else {
		data, err := json.Marshal(a.data)
		if err != nil {
			return fmt.Errorf("encode answer: %w", err)
		}
		for piece := range slices.Chunk(data, spillBytes) {
			if !b.spill() {
				break
			}
			b.buf = append(b.buf, piece...)
		}
	}
	if len(a.warnings) > 0 {
		warnings, infos := a.warnings.AsStrings(a.query, maxAnnotations, maxAnnotations)
		b.buf = appendNotes(b.buf, "warnings", warnings)
		b.buf = appendNotes(b.buf, "infos", infos)
	}
	if !a.coverage.Complete() {
		b.buf = append(append(b.buf, `,"coverage":`...), a.coverage.JSON()...)
	}
	b.buf = append(b.buf, '}')
	return nil
}

func appendNotes(dst []byte, name string, notes []string) []byte {
	if len(notes) == 0 {
		return dst
	}
	dst = append(append(append(dst, `,"`...), name...), `":[`...)
	for i, s := range notes {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(dst, s)
	}
	return append(dst, ']')
}

// writeError writes the envelope of an error.
func writeError(b *body, k kind, err error) {
	b.buf = append(append(b.buf, `{"status":"error","errorType":"`...), kinds[k].errorType...)
	b.buf = append(appendString(append(b.buf, `","error":`...), err.Error()), '}')
}

// list writes the elements of an array.
func list[T any](b *body, elems []T, appendElem func([]byte, T) []byte) {
	listOf(b, len(elems), func(dst []byte, i int) []byte { return appendElem(dst, elems[i]) })
}

// listOf writes an array of n elements.
func listOf(b *body, n int, appendElem func(dst []byte, i int) []byte) {
	b.buf = append(b.buf, '[')
	for i := range n {
		if i > 0 {
			b.buf = append(b.buf, ',')
		}
		b.buf = appendElem(b.buf, i)
		if !b.spill() {
			return
		}
	}
	b.buf = append(b.buf, ']')
}

type stringList []string

func (l stringList) encode(b *body) { list(b, l, appendString) }

// labelSets are series of which only the labels are written.
type labelSets []chunk.Series

func (l labelSets) encode(b *body) {
	list(b, l, func(dst []byte, s chunk.Series) []byte { return appendLabelBytes(dst, s.Labels) })
}

// exemplars are those of one series.
type exemplars struct {
	series labels.Labels
	list   []frame.Exemplar
}

type exemplarList []exemplars

func (l exemplarList) encode(b *body) { list(b, l, appendExemplars) }

func appendExemplars(dst []byte, s exemplars) []byte {
	dst = appendLabels(append(dst, `{"seriesLabels":`...), s.series)
	dst = append(dst, `,"exemplars":[`...)
	for i, e := range s.list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendLabelBytes(append(dst, `{"labels":`...), e.Labels)
		dst = appendFloat(append(dst, `,"value":`...), e.V)
		dst = append(appendTime(append(dst, `,"timestamp":`...), e.T), '}')
	}
	return append(dst, "]}"...)
}

// queryData is the result of a query.
type queryData struct {
	value       parser.Value
	stats       stats.QueryStats
	explanation *explain.Explanation
	plan        *explain.Plan
}

func (d queryData) encode(b *body) {
	b.buf = append(append(b.buf, `{"resultType":"`...), d.value.Type()...)
	b.buf = append(b.buf, `","result":`...)
	switch v := d.value.(type) {
	case promql.Vector:
		listOf(b, len(v), func(dst []byte, i int) []byte {
			return appendSampleValue(appendLabels(append(dst, `{"metric":`...), v[i].Metric), v[i])
		})
	case querier.Table:
		listOf(b, v.Len(), func(dst []byte, i int) []byte {
			ls, sample := v.At(i)
			return appendSampleValue(appendLabelBytes(append(dst, `{"metric":`...), ls), sample)
		})
	case promql.Matrix:
		encodeMatrix(b, v)
	case promql.Scalar:
		b.buf = appendScalar(b.buf, v)
	case promql.String:
		b.buf = append(appendString(append(appendShortTime(append(b.buf, '['), v.T), ','), v.V), ']')
	default:
		panic(fmt.Sprintf("query result of type %T", v))
	}
	if d.stats != nil {
		// The statistics are numbers of the engine, which always encode.
		if data, err := json.Marshal(d.stats.Builtin()); err == nil {
			b.buf = append(append(b.buf, `,"stats":`...), data...)
		}
	}
	if d.explanation != nil { // It encodes as well.
		if data, err := json.Marshal(d.explanation); err == nil {
			b.buf = append(append(b.buf, `,"explain":`...), data...)
		}
	}
	if d.plan != nil { // And so does this.
		if data, err := json.Marshal(d.plan); err == nil {
			b.buf = append(append(b.buf, `,"plan":`...), data...)
		}
	}
	b.buf = append(b.buf, '}')
}

// appendScalar differs from appendPoint: a scalar never has an exponent.
func appendScalar(dst []byte, s promql.Scalar) []byte {
	dst = append(appendShortTime(append(dst, '['), s.T), ',', '"')
	return append(strconv.AppendFloat(dst, s.V, 'f', -1, 64), '"', ']')
}

// appendShortTime appends a time of a scalar or a string, with as many decimals as it needs.
func appendShortTime(dst []byte, t int64) []byte {
	return strconv.AppendFloat(dst, float64(t)/1000, 'f', -1, 64)
}

func encodeMatrix(b *body, m promql.Matrix) {
	b.buf = append(b.buf, '[')
	for i := range m {
		if i > 0 {
			b.buf = append(b.buf, ',')
		}
		if !encodeSeries(b, &m[i]) {
			return
		}
	}
	b.buf = append(b.buf, ']')
}

// encodeSeries writes one series. It may send the buffer between points, since there may be many. It returns false if
// sending failed.
func encodeSeries(b *body, s *promql.Series) bool {
	b.buf = appendLabels(append(b.buf, `{"metric":`...), s.Metric)
	if len(s.Floats) > 0 && !encodeFloats(b, s.Floats) {
		return false
	}
	if len(s.Histograms) > 0 {
		next := `,"histograms":[`
		for _, p := range s.Histograms {
			b.buf = appendHistogramPoint(append(b.buf, next...), p.T, p.H)
			next = ","
			if !b.spill() {
				return false
			}
		}
		b.buf = append(b.buf, ']')
	}
	b.buf = append(b.buf, '}')
	return true
}

// encodeFloats writes the values of a series, of which there must be some. It returns false if sending failed.
func encodeFloats(b *body, points []promql.FPoint) bool {
	// Values repeat wherever steps are closer than samples, and copying one is far cheaper than formatting it.
	var previous []byte // in b.buf
	b.buf = append(b.buf, `,"values":`...)
	separator := byte('[')
	for i, p := range points {
		pointStart := len(b.buf)
		b.buf = b.times.appendStart(append(b.buf, separator), p.T)
		separator = ','

		if previous != nil && math.Float64bits(p.F) == math.Float64bits(points[i-1].F) {
			b.buf = append(b.buf, previous...)
		} else {
			valueStart := len(b.buf)
			b.buf = append(appendFloat(b.buf, p.F), ']')
			previous = b.buf[valueStart:]
			b.fresh += len(b.buf) - pointStart
		}

		if len(b.buf) >= spillBytes {
			previous = nil
			if !b.spill() {
				return false
			}
		}
	}
	b.buf = append(b.buf, ']')
	return true
}
