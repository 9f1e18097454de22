package ingesttest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Exposition returns random metric families of all types in a format. Each feature, such as exemplars, start timestamps and native
// histograms, is missing from half of the results.
func Exposition(t testing.TB, r *rand.Rand, format expfmt.FormatType) []byte {
	g := generator{Rand: r, exemplars: r.IntN(2) == 0, starts: r.IntN(2) == 0, natives: r.IntN(2) == 0, timestamps: r.IntN(4) == 0}
	types := []dto.MetricType{dto.MetricType_COUNTER, dto.MetricType_GAUGE, dto.MetricType_SUMMARY, dto.MetricType_HISTOGRAM}

	var body bytes.Buffer
	encoder := expfmt.NewEncoder(&body, expfmt.NewFormat(format))
	for i := range 1 + r.IntN(5) {
		family := &dto.MetricFamily{Name: new(fmt.Sprintf("metric%d_%d", i, r.IntN(3))), Type: &types[r.IntN(len(types))]}
		if r.IntN(2) == 0 {
			family.Help = new(fmt.Sprint("Help ", r.IntN(100)))
		}
		for number := range 1 + r.IntN(4) {
			family.Metric = append(family.Metric, g.metric(family.GetType(), number))
		}
		require.NoError(t, encoder.Encode(family))
	}
	require.NoError(t, encoder.(expfmt.Closer).Close())
	return body.Bytes()
}

// generator has the features of one exposition.
type generator struct {
	*rand.Rand
	exemplars, starts, natives, timestamps bool
}

func (g generator) metric(kind dto.MetricType, number int) *dto.Metric {
	m := &dto.Metric{Label: []*dto.LabelPair{{Name: new("number"), Value: new(fmt.Sprint(number))}}}
	if g.timestamps {
		m.TimestampMs = new(g.Int64N(1e6))
	}

	count := 3 + g.Uint64N(100)
	switch kind {
	case dto.MetricType_COUNTER:
		m.Counter = &dto.Counter{Value: new(g.Float64()), Exemplar: g.exemplar(), CreatedTimestamp: g.start()}
	case dto.MetricType_SUMMARY:
		m.Summary = &dto.Summary{SampleCount: &count, SampleSum: new(g.Float64()), CreatedTimestamp: g.start()}
		for i := range g.IntN(3) {
			m.Summary.Quantile = append(m.Summary.Quantile, &dto.Quantile{Quantile: new(float64(i) / 2), Value: new(g.Float64())})
		}
	case dto.MetricType_HISTOGRAM:
		m.Histogram = g.histogram(count)
	default:
		m.Gauge = &dto.Gauge{Value: new(g.NormFloat64())}
	}
	return m
}

func (g generator) histogram(count uint64) *dto.Histogram {
	h := &dto.Histogram{SampleCount: &count, SampleSum: new(g.Float64()), CreatedTimestamp: g.start()}
	for i := range g.Uint64N(4) {
		h.Bucket = append(h.Bucket, &dto.Bucket{UpperBound: new(float64(i)), CumulativeCount: &i, Exemplar: g.exemplar()})
	}

	if g.natives && g.IntN(3) > 0 {
		h.Schema, h.ZeroThreshold, h.ZeroCount = new(g.Int32N(4)), new(0.001), new(count-2)
		spans, deltas := []*dto.BucketSpan{{Offset: new(g.Int32N(9)), Length: new(uint32(2))}}, []int64{1, 0}
		if g.IntN(3) == 0 {
			h.NegativeSpan, h.NegativeDelta = spans, deltas
		} else {
			h.PositiveSpan, h.PositiveDelta = spans, deltas
		}
	}
	return h
}

func (g generator) exemplar() *dto.Exemplar {
	if !g.exemplars || g.IntN(2) == 0 {
		return nil
	}
	return &dto.Exemplar{
		Label: []*dto.LabelPair{{Name: new("trace_id"), Value: new(fmt.Sprint(g.Uint32()))}},
		Value: new(g.Float64()), Timestamp: timestamppb.New(time.Unix(g.Int64N(1000), 0)),
	}
}

func (g generator) start() *timestamppb.Timestamp {
	if !g.starts {
		return nil
	}
	return timestamppb.New(time.Unix(1+g.Int64N(100), 0))
}
