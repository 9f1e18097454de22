package check

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// messages writes messages like those of client libraries, with a few unusual or damaged ones.
func (w writer) messages(t *testing.T) []byte {
	var b bytes.Buffer
	for range w.IntN(5) {
		name := w.pick("a", "b", "c", "d", "e", "f:g", "h_total") + w.pick("", "", "", "", "_sum", "_count", "_bucket")
		family := &dto.MetricFamily{
			Name: new(w.mostly(name, name+"é", PushTime, "", "1")), Help: new(w.mostly("Some text.", "", "\xff")), Type: dto.MetricType(w.IntN(5)).Enum(),
		}
		for i := range w.IntN(4) {
			family.Metric = append(family.Metric, w.metric(family.GetType(), i))
		}
		_, err := protodelim.MarshalTo(&b, family)
		require.NoError(t, err)
	}
	if data := b.Bytes(); len(data) > 0 && w.IntN(4) == 0 {
		data[w.IntN(len(data))] ^= 1 << w.IntN(8)
	}
	return b.Bytes()
}

func (w writer) metric(typ dto.MetricType, i int) *dto.Metric {
	m := &dto.Metric{Label: []*dto.LabelPair{{Name: new("a"), Value: new(w.mostly(fmt.Sprint(i), "0"))}}}
	for _, name := range []string{"host", "instance", "job", "quantile"} {
		if w.IntN(4) == 0 {
			m.Label = append(m.Label, &dto.LabelPair{Name: new(w.mostly(name, "__name__", "a", "1", "", "é")), Value: new(w.mostly("v", "", "\xff"))})
		}
	}
	if w.IntN(40) == 0 {
		m.TimestampMs = new(int64(w.IntN(2)))
	}
	if w.IntN(40) == 0 {
		typ = dto.MetricType(w.IntN(6))
	}

	switch typ {
	case dto.MetricType_COUNTER:
		m.Counter = &dto.Counter{Value: new(1.0), CreatedTimestamp: &timestamppb.Timestamp{Seconds: 5, Nanos: 1}}
	case dto.MetricType_GAUGE:
		m.Gauge = &dto.Gauge{Value: new(1.0)}
	case dto.MetricType_UNTYPED:
		m.Untyped = &dto.Untyped{Value: new(1.0)}
	case dto.MetricType_SUMMARY:
		m.Summary = &dto.Summary{SampleSum: new(1.0)}
	case dto.MetricType_HISTOGRAM:
		m.Histogram = &dto.Histogram{SampleSum: new(1.0)}
	}
	return m
}

// An outline of messages gives the same result as the check of a Pushgateway.
func TestOutlinesOfMessages(t *testing.T) {
	testenv.NoRace(t)
	w, hasher := writer{rand.New(rand.NewPCG(3, 4))}, ingest.NewHasher()
	outlined := 0
	for range 20_000 {
		key, err := grouping.Parse("/metrics/job/a"+w.pick("", "/host/1", "/a/1"), false)
		require.NoError(t, err)
		keptName, keptType := w.pick("a", "b", "x")+w.pick("", "_sum"), dto.MetricType(w.IntN(5))
		kept := func(name string) (dto.MetricType, bool) { return keptType, name == keptName }

		body := newBody(string(w.messages(t)), key)
		body.Protobuf = true
		if body.Admit() != nil || !isRead(hasher, body) {
			continue
		}
		found := body.checkOutline(kept)
		if found == nil {
			continue
		}
		outlined++
		want, err := body.checkAll(kept)
		require.NoError(t, err, "%q", body.Data)
		require.Equal(t, want, found, "%q", body.Data)
	}
	require.Greater(t, outlined, 5000)
}
