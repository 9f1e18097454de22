package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/bench/pods"
)

// This file turns every kind of response, and the input, into a queryResult, so that one function can compare them all.

func (r queryResult) set(series string, t int64, v float64) {
	if r[series] == nil {
		r[series] = map[int64]float64{}
	}
	r[series][t] = v
}

func (r queryResult) points() (n int) {
	for _, points := range r {
		n += len(points)
	}
	return n
}

// sentSamples returns all samples of a fleet of floats.
func sentSamples(f *pods.Fleet) queryResult {
	sent := queryResult{}
	for _, p := range f.Pods {
		for _, s := range p.Series {
			series := key(s.Labels.Map())
			for round := p.From; round < p.Until; round++ {
				sent.set(series, f.At(round), s.Value(round))
			}
		}
	}
	return sent
}

// sentList returns what an endpoint of listJob must answer for a selector, which may be empty.
func sentList(f *pods.Fleet, endpoint, selector string) (queryResult, error) {
	matchers, err := parser.NewParser(parser.Options{}).ParseMetricSelector(cmp.Or(selector, `{__name__!=""}`))
	if err != nil {
		return nil, err
	}

	list := queryResult{}
	for _, p := range f.Pods {
		for _, s := range p.Series {
			switch {
			case !labels.Selector(matchers).Matches(s.Labels):
			case endpoint == "series":
				list.set(fmt.Sprint(s.Labels.Map()), 0, 1)
			case endpoint == "labels":
				s.Labels.Range(func(l labels.Label) { list.set(l.Name, 0, 1) })
			default:
				list.set(s.Labels.Get(strings.Split(endpoint, "/")[1]), 0, 1)
			}
		}
	}
	return list, nil
}

// decodeList decodes a list of series, or a sorted one of strings. The value of an entry is the number of times that it occurs.
func decodeList(body []byte) (queryResult, error) {
	var response struct{ Data []any }
	err := json.Unmarshal(body, &response)

	list, previous := queryResult{}, ""
	for _, entry := range response.Data {
		text := fmt.Sprint(entry)
		if _, isString := entry.(string); isString && text < previous {
			return nil, errors.New("the list is not sorted")
		}
		list.set(text, 0, list[text][0]+1)
		previous = text
	}
	return list, err
}

// withOmitted adds the entries to a list that its limit has cut off. The result equals the whole list only if the answer had as
// many of its entries as the limit allows, and no others.
func withOmitted(answer, whole queryResult, limit int) queryResult {
	switch {
	case len(answer) < limit:
		return answer
	case len(answer) > limit:
		return queryResult{"more entries than the limit": nil}
	}
	completed := maps.Clone(whole)
	maps.Copy(completed, answer)
	return completed
}

func decodeQuery(body []byte) (queryResult, error) { return decodeAnswer(http.StatusOK, body) }

// decodeSorted adds what a vector is sorted by at each position. Series that tie may be in any order.
func decodeSorted(body []byte, label string) (queryResult, error) {
	var response struct{ Data struct{ Result model.Vector } }
	answer, err := decodeQuery(body)
	if err := cmp.Or(err, json.Unmarshal(body, &response)); err != nil {
		return nil, err
	}
	for i, s := range response.Data.Result {
		answer.set(fmt.Sprintf("position %d: %s", i, s.Metric[model.LabelName(label)]), 0, float64(s.Value))
	}
	return answer, nil
}

// decodeStatus returns the numbers of series of the largest metrics by their rank. Their names may tie.
func decodeStatus(body []byte) (queryResult, error) {
	var response struct {
		Data struct{ SeriesCountByMetricName []struct{ Value float64 } }
	}
	err := json.Unmarshal(body, &response)

	answer := queryResult{}
	for rank, metric := range response.Data.SeriesCountByMetricName {
		answer.set("series by metric", int64(rank), metric.Value)
	}
	return answer, err
}

// decodeExposition decodes the text format. Prometheus federates with an empty label instance, which is the same as none.
func decodeExposition(body []byte) (queryResult, error) {
	text := expfmt.NewTextParser(model.UTF8Validation)
	families, parseErr := text.TextToMetricFamilies(bytes.NewReader(body))
	samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, slices.Collect(maps.Values(families))...)

	answer := queryResult{}
	for _, s := range samples {
		maps.DeleteFunc(s.Metric, func(_ model.LabelName, value model.LabelValue) bool { return value == "" })
		answer.set(s.Metric.String(), int64(s.Timestamp), float64(s.Value))
	}
	return answer, cmp.Or(parseErr, err)
}

func (r queryResult) addTimeSeries(ts *prompb.TimeSeries) {
	series := key(ts.ToLabels(&labels.ScratchBuilder{}, nil).Map())
	for _, s := range ts.Samples {
		r.set(series, s.Timestamp, s.Value)
	}
}

func decodeReadSamples(body []byte) (queryResult, error) {
	var response prompb.ReadResponse
	raw, err := snappy.Decode(nil, body)
	if err := cmp.Or(err, response.Unmarshal(raw)); err != nil {
		return nil, err
	}

	answer := queryResult{}
	for _, result := range response.Results {
		for _, ts := range result.Timeseries {
			answer.addTimeSeries(ts)
		}
	}
	return answer, nil
}

// decodeReadChunks decodes frames that consist of a length, a checksum and a message.
func decodeReadChunks(body []byte) (queryResult, error) {
	const checksumSize = 4
	var frames prompb.ChunkedReadResponse // Each frame adds its series.
	for len(body) > 0 {
		length, n := binary.Uvarint(body)
		if n <= 0 || len(body) < n+checksumSize || uint64(len(body)-n-checksumSize) < length {
			return nil, io.ErrUnexpectedEOF
		}
		if err := frames.Unmarshal(body[n+checksumSize:][:length]); err != nil {
			return nil, err
		}
		body = body[n+checksumSize:][length:]
	}

	answer := queryResult{}
	for _, s := range frames.ChunkedSeries {
		series := key(s.ToLabels(&labels.ScratchBuilder{}, nil).Map())
		for _, c := range s.Chunks {
			chunk, err := chunkenc.FromData(chunkenc.Encoding(c.Type), c.Data)
			if err != nil {
				return nil, err
			}

			// A corrupt chunk ends early, which the comparison notices.
			for samples := chunk.Iterator(nil); samples.Next() == chunkenc.ValFloat; {
				t, v := samples.At()
				answer.set(series, t, v)
			}
		}
	}
	return answer, nil
}
