package compare

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	// maxElementBytes limits the JSON of one series or one label value, and that of all other fields of a response together.
	maxElementBytes = 4 << 20
	// seriesBytes and sampleBytes estimate the memory of a series without its labels, including what a comparison adds, and of a sample.
	seriesBytes = 256
	sampleBytes = 48
	// tolerance is the relative difference up to which values are equal. Servers add floats in different orders, and
	// VictoriaMetrics keeps about 12 significant digits.
	tolerance = 1e-9
)

// errTooLarge means that a request may succeed if it is divided.
var errTooLarge = errors.New("too much data for one request")

// sample is a float or a native histogram.
type sample struct {
	t int64
	// v is the float, or the histogram's sum.
	v float64
	// histogram has the count, followed by the bounds and the count of each bucket. It is nil for a float.
	histogram []float64
}

func (s sample) isNaN() bool { return s.histogram == nil && math.IsNaN(s.v) }

func (s sample) sameValue(o sample) bool {
	return near(s.v, o.v) && slices.EqualFunc(s.histogram, o.histogram, near)
}

func (s sample) valueText() string {
	if s.histogram != nil {
		return fmt.Sprintf("a histogram with count %g and sum %g", s.histogram[0], s.v)
	}
	return strconv.FormatFloat(s.v, 'g', -1, 64)
}

func near(a, b float64) bool {
	if a == b || math.IsNaN(a) && math.IsNaN(b) {
		return true
	}
	difference := math.Abs(a - b)
	return !math.IsInf(difference, 0) && difference <= tolerance*max(math.Abs(a), math.Abs(b))
}

// resultSeries is a series of a query's result. It has at least one sample.
type resultSeries struct {
	labels  labels.Labels
	samples []sample
}

// envelope is what a response has besides its data.
type envelope struct {
	status          string
	warnings, infos []string
	coverage        coverage.Coverage
	// partial is set by a VictoriaMetrics cluster that could not reach all nodes.
	partial bool
}

// decoder reads a response one element at a time, so that it never holds the whole text.
type decoder struct {
	json *jsontext.Decoder
	body *io.LimitedReader
}

// decodeResponse reads a response, and calls data when the decoder is at the value of that field.
func decodeResponse(body io.Reader, data func(*decoder) error) (envelope, error) {
	d := &decoder{body: &io.LimitedReader{R: body, N: maxElementBytes}}
	d.json = jsontext.NewDecoder(d.body, lenient)

	var e envelope
	hasData := false
	err := d.object(func(field string) error {
		switch field {
		case "status":
			return d.value(&e.status)
		case "warnings":
			return d.value(&e.warnings)
		case "coverage":
			return d.value(&e.coverage)
		case "infos":
			return d.value(&e.infos)
		case "isPartial":
			return d.value(&e.partial)
		case "data":
			hasData = true
			return data(d)
		}
		return d.json.SkipValue()
	})
	switch {
	case err != nil && d.body.N == 0:
		return e, fmt.Errorf("%w: an element of the response exceeds %d MiB", errTooLarge, maxElementBytes>>20)
	case err != nil:
		return e, err
	case e.status != "success" || !hasData:
		return e, errors.New("the response is not a successful result of the Prometheus API")
	}
	return e, nil
}

// lenient accepts what Prometheus' own client does, such as names in any case.
var lenient = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

func (d *decoder) value(v any) error { return jsonv2.UnmarshalDecode(d.json, v) }

// object calls field for each field of an object. field must consume the value.
func (d *decoder) object(field func(name string) error) error {
	return d.composite('{', '}', func() error {
		key, err := d.json.ReadToken()
		if err != nil {
			return err
		}
		return field(key.String())
	})
}

// array calls element for each element of an array, and gives each its own allowance of bytes. element must consume it.
func (d *decoder) array(element func() error) error {
	return d.composite('[', ']', func() error {
		d.body.N = maxElementBytes
		return element()
	})
}

// composite reads an object or an array. null counts as an empty one.
func (d *decoder) composite(open, end jsontext.Kind, member func() error) error {
	token, err := d.json.ReadToken()
	if err != nil || token.Kind() == jsontext.KindNull {
		return err
	}
	if token.Kind() != open {
		return fmt.Errorf("the response has %.40q in place of %q", token, open)
	}

	for d.json.PeekKind() != end {
		if err := member(); err != nil {
			return err
		}
	}
	_, err = d.json.ReadToken()
	return err
}

// texts calls visit for each element of an array of strings.
func (d *decoder) texts(visit func(string) error) error {
	return d.array(func() error {
		var text string
		if err := d.value(&text); err != nil {
			return err
		}
		return visit(text)
	})
}

// result reads the data of a query whose result is a vector or a matrix.
func (d *decoder) result() ([]resultSeries, error) {
	var all []resultSeries
	size := 0
	err := d.object(func(field string) error {
		if field != "result" {
			return d.json.SkipValue()
		}
		return d.array(func() error {
			s, err := d.series()
			if err != nil || len(s.samples) == 0 {
				return err
			}

			size += seriesBytes + int(s.labels.ByteSize())
			for _, p := range s.samples {
				size += sampleBytes + 8*len(p.histogram)
			}
			if size > maxResultBytes {
				return fmt.Errorf("%w: the result exceeds %d MiB", errTooLarge, maxResultBytes>>20)
			}
			all = append(all, s)
			return nil
		})
	})
	return all, err
}

func (d *decoder) series() (resultSeries, error) {
	var element struct {
		Metric     map[string]string
		Value      *model.SamplePair
		Values     []model.SamplePair
		Histogram  *model.SampleHistogramPair
		Histograms []model.SampleHistogramPair
	}
	if err := d.value(&element); err != nil {
		return resultSeries{}, err
	}
	if element.Value != nil {
		element.Values = append(element.Values, *element.Value)
	}
	if element.Histogram != nil {
		element.Histograms = append(element.Histograms, *element.Histogram)
	}

	s := resultSeries{labels: labels.FromMap(element.Metric), samples: make([]sample, 0, len(element.Values)+len(element.Histograms))}
	for _, p := range element.Values {
		s.samples = append(s.samples, sample{t: int64(p.Timestamp), v: float64(p.Value)})
	}
	for _, p := range element.Histograms {
		if p.Histogram == nil || slices.Contains(p.Histogram.Buckets, nil) {
			return resultSeries{}, errors.New("the response has null in place of a histogram or a bucket")
		}
		flat := []float64{float64(p.Histogram.Count)}
		for _, b := range p.Histogram.Buckets {
			flat = append(flat, float64(b.Lower), float64(b.Upper), float64(b.Count))
		}
		s.samples = append(s.samples, sample{t: int64(p.Timestamp), v: float64(p.Histogram.Sum), histogram: flat})
	}
	return s, nil
}
