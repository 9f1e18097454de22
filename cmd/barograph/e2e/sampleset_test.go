//go:build !race

package e2e

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// sampleSet describes acknowledged samples like those of a sender: seriesPerSender series, with a sample at each of the times.
type sampleSet struct {
	metric string
	times  []int64
}

// sampleValue returns the value of a series at a time.
func sampleValue(number int, at int64) float64 { return float64(at + int64(number)) }

// write adds a time to the set, and writes its samples as text.
func (s *sampleSet) write(r *region, n *regionNode, at int64) {
	var text strings.Builder
	for i := range seriesPerSender {
		fmt.Fprintf(&text, "%s{series=\"%d\"} %v %d\n", s.metric, i, sampleValue(i, at), at)
	}
	r.importText(n, text.String())
	s.times = append(s.times, at)
}

// importChunks adds a time to the set, and sends its samples as `barograph import` does.
func (s *sampleSet) importChunks(t *testing.T, n *regionNode, at int64) {
	importer := bulk.NewClient(&url.URL{Scheme: "http", Host: n.web, Path: "/"}, client).NewSender(t.Context(), bulk.SenderOptions{})
	defer importer.Close()
	for i := range seriesPerSender {
		encoded, _ := chunk.EncodeFloats(nil, []int64{at}, []float64{sampleValue(i, at)})
		labels := series.FromStrings("__name__", s.metric, "series", strconv.Itoa(i))
		require.NoError(t, importer.Add(chunk.Series{Labels: labels, Chunks: []chunk.Chunk{encoded}}))
	}
	require.NoError(t, importer.Flush())
	require.Empty(t, importer.Result().Rejected)
	s.times = append(s.times, at)
}

// await waits until a node, or a Prometheus, has each sample of the set.
func (s sampleSet) await(t *testing.T, n *regionNode, when string) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Log(err)
		}
	}()
	eventually(t, 2*time.Minute, fmt.Sprintf("%s has the samples of %s %s", n.name, s.metric, when), func() bool {
		err = s.compare(t, n)
		return err == nil
	})
}

// compare returns an error unless a node has each sample of the set.
func (s sampleSet) compare(t *testing.T, n *regionNode) error {
	if len(s.times) == 0 {
		return nil
	}
	end := time.UnixMilli(slices.Max(s.times)).Add(time.Hour)
	result, _, _, err := newAPI(t, n.web).Query(t.Context(), s.metric+"[60d]", end)
	if err != nil {
		return err
	}

	type key struct {
		series string
		at     int64
	}
	got := map[key]float64{}
	for _, stream := range result.(model.Matrix) {
		for _, sample := range stream.Values {
			got[key{string(stream.Metric["series"]), int64(sample.Timestamp)}] = float64(sample.Value)
		}
	}

	var wrong []key
	for _, at := range s.times {
		for i := range seriesPerSender {
			if k := (key{strconv.Itoa(i), at}); got[k] != sampleValue(i, at) {
				wrong = append(wrong, k)
			}
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("%d of %d samples are missing or wrong, from %+v to %+v", len(wrong), len(s.times)*seriesPerSender, wrong[0], wrong[len(wrong)-1])
	}
	return nil
}
