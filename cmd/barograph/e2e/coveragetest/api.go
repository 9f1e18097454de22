package coveragetest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
)

func seconds(t time.Time) string { return fmt.Sprint(t.Unix()) }

func (r reading) query() outcome { return r.instant(url.Values{}) }

func (r reading) partialQuery() outcome { return r.instant(url.Values{"partial_response": {"true"}}) }

func (r reading) otherRegion() outcome {
	r.node, r.local = r.observer, true
	return r.instant(url.Values{"region": {homeRegion}, "partial_response": {"true"}})
}

func (r reading) instant(params url.Values) outcome {
	params.Set("query", "sum(some)")
	params.Set("time", seconds(r.old))

	var data vectorData
	return r.classifyJSON(r.send(http.MethodGet, r.address("/api/v1/query", params), ""), &data, data.sum)
}

func (r reading) labelValues() outcome { return r.lookUp("/api/v1/label/i/values") }

func (r reading) series() outcome { return r.lookUp("/api/v1/series") }

func (r reading) lookUp(path string) outcome {
	params := url.Values{"match[]": {"some"}, "start": {seconds(r.old)}, "end": {seconds(r.old)}}

	var found []json.RawMessage
	return r.classifyJSON(r.send(http.MethodGet, r.address(path, params), ""), &found, func() int { return len(found) })
}

// cache repeats a range query, and watches where its steps come from.
func (r reading) cache() outcome {
	const (
		repeats = 3
		steps   = 60 // far more than those of the other readers
	)

	for i, began := 0, time.Now(); time.Since(began) < r.patience; i++ {
		// Without partial_response, some causes leave no result that could be cached.
		partial := r.query() == fails
		params := url.Values{
			"query": {"sum(some)"}, "start": {seconds(r.old)}, "end": {seconds(r.old.Add(steps * time.Minute))}, "step": {"60"},
			"partial_response": {fmt.Sprint(partial)},
		}
		resp := r.send(http.MethodGet, r.address("/api/v1/query_range", params), "")

		var data struct{ Result model.Matrix }
		got := r.classifyJSON(resp, &data, func() (sum int) {
			for _, s := range data.Result {
				sum += int(s.Values[0].Value)
			}
			return sum
		})
		cached := r.metric(`barograph_result_cache_steps_total{source="cached"}`)
		switch {
		case cached >= steps, got != whole && got != warns:
			return got
		case got == warns && i >= repeats:
			return skips
		}
		time.Sleep(pollInterval)
	}
	return unexpected("keeps no complete result")
}

func (r reading) backtest() outcome {
	params := url.Values{"expr": {r.sum()}, "start": {seconds(r.old)}, "end": {seconds(r.old.Add(time.Hour))}, "global": {fmt.Sprint(r.global)}}
	resp := r.send(http.MethodPost, r.node.url+"/api/v1/rules/backtest?"+params.Encode(), "")
	if resp.err != nil {
		return unexpected("%v", resp.err)
	}

	var data struct {
		Alerts []struct {
			Periods []struct{ Value model.SampleValue }
		}
	}
	last := envelope{Data: &data}
	lines := bytes.Split(bytes.TrimSpace(resp.body), []byte("\n"))
	err := json.Unmarshal(lines[len(lines)-1], &last)
	switch {
	case last.ErrorType == "unavailable":
		return fails
	case err != nil || last.ErrorType != "":
		return unexpected("%s", resp.body)
	}

	samples := 0
	for _, alert := range data.Alerts {
		samples += int(alert.Periods[0].Value)
	}
	return r.classifyEnvelope(samples, last)
}

func (r reading) federate() outcome {
	resp := r.send(http.MethodGet, r.address("/federate", url.Values{"match[]": {"some"}}), "")
	return r.classifyResponse(resp, func() (int, error) { return bytes.Count(resp.body, []byte("some{")), nil })
}

func (r reading) remoteReadSamples() outcome {
	return r.remoteRead(prompb.ReadRequest_SAMPLES, url.Values{}, countSampled)
}

func (r reading) partialRemoteRead() outcome {
	return r.remoteRead(prompb.ReadRequest_SAMPLES, url.Values{"partial_response": {"true"}}, countSampled)
}

func (r reading) remoteReadOfOtherRegion() outcome {
	r.node, r.local = r.observer, true
	return r.remoteRead(prompb.ReadRequest_SAMPLES, url.Values{"region": {homeRegion}}, countSampled)
}

func (r reading) remoteReadChunks() outcome {
	return r.remoteRead(prompb.ReadRequest_STREAMED_XOR_CHUNKS, url.Values{}, countStreamed)
}

func (r reading) remoteRead(format prompb.ReadRequest_ResponseType, params url.Values, countSeries func([]byte) (int, error)) outcome {
	request := prompb.ReadRequest{
		AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{format},
		Queries: []*prompb.Query{{
			StartTimestampMs: r.old.UnixMilli(), EndTimestampMs: r.old.UnixMilli(),
			Matchers: []*prompb.LabelMatcher{{Name: model.MetricNameLabel, Value: "some"}},
		}},
	}
	body, err := request.Marshal()
	if err != nil {
		return unexpected("%v", err)
	}

	resp := r.send(http.MethodPost, r.address("/api/v1/read", params), string(s2.EncodeSnappy(nil, body)))
	return r.classifyResponse(resp, func() (int, error) { return countSeries(resp.body) })
}

func countSampled(body []byte) (count int, _ error) {
	decoded, err := s2.Decode(nil, body)
	if err != nil {
		return 0, err
	}

	var response prompb.ReadResponse
	err = response.Unmarshal(decoded)
	for _, result := range response.Results {
		count += len(result.Timeseries)
	}
	return count, err
}

func countStreamed(body []byte) (count int, _ error) {
	const checksumBytes = 4
	for len(body) > 0 {
		size, sizeBytes := binary.Uvarint(body)
		begin := sizeBytes + checksumBytes
		end := begin + int(size)
		if sizeBytes <= 0 || end > len(body) {
			return 0, io.ErrUnexpectedEOF
		}

		var frame prompb.ChunkedReadResponse
		if err := frame.Unmarshal(body[begin:end]); err != nil {
			return 0, err
		}
		count += len(frame.ChunkedSeries)
		body = body[end:]
	}
	return count, nil
}
