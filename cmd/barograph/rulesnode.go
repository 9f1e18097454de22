package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/apiclient"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/storage/backoff"
)

// rulesNode is the server that rules are evaluated against. It is read by queries, and written to by remote
// write. Temporary errors are retried.
type rulesNode struct {
	api    v1.API
	client *apiclient.Client
	wait   time.Duration // before the first retry; it doubles with each one
	// retrying, if set, is told of each error that is retried.
	retrying func(error)

	// These count what the server's relabeling has dropped of all writes.
	droppedSamples, droppedExemplars atomic.Int64
}

func newRulesNode(t *target) (*rulesNode, error) {
	client, err := t.client()
	if err != nil {
		return nil, err
	}
	queries, err := client.Prometheus()
	if err != nil {
		return nil, fmt.Errorf("--url: %w", err)
	}
	return &rulesNode{api: v1.NewAPI(queries), client: client, wait: time.Second}, nil
}

// lastingError is an error that would occur again.
type lastingError struct {
	error
	status int // of the response to a write, if there was one
}

// Unwrap returns the cause.
func (e lastingError) Unwrap() error { return e.error }

// trials is the most attempts at a request.
const trials = 5

// try calls do until it succeeds, fails permanently, or has failed too often.
func (n *rulesNode) try(ctx context.Context, do func(context.Context) error) error {
	delays := backoff.Policy{Initial: n.wait, Max: n.wait << trials}
	attempt := func() error { return do(ctx) }
	return backoff.Retry(ctx, attempt, func(failures int, err error) (time.Duration, error) {
		if errors.As(err, new(lastingError)) || failures == trials {
			return 0, err
		}
		if n.retrying != nil && ctx.Err() == nil {
			n.retrying(err)
		}
		return delays.Delay(failures), nil
	})
}

// rangeResult is the result of a range query, with its annotations.
type rangeResult struct {
	matrix          model.Matrix
	warnings, infos []string
}

// query evaluates an expression at all times of a range.
func (n *rulesNode) query(ctx context.Context, expr string, r v1.Range) (result rangeResult, err error) {
	err = n.try(ctx, func(ctx context.Context) error {
		v, warnings, infos, err := n.api.QueryRange(ctx, expr, r)
		if err != nil {
			return queryError(err)
		}
		matrix, ok := v.(model.Matrix)
		if !ok {
			return lastingError{error: fmt.Errorf("query: the answer is a %s", v.Type())}
		}
		result = rangeResult{matrix: matrix, warnings: warnings, infos: infos}
		return nil
	})
	return result, err
}

// queryError returns the error of a query, as a lastingError if it would occur again.
func queryError(err error) error {
	var refused *v1.Error
	if !errors.As(err, &refused) {
		return err
	}

	err = fmt.Errorf("query: %w", apiclient.WithDetail(err))
	if refused.Type == v1.ErrBadData || refused.Type == v1.ErrExec || apiclient.IsDenied(refused) {
		return lastingError{error: err}
	}
	return err
}

// queryEach evaluates an expression with one instant query for each time of a window.
func (n *rulesNode) queryEach(ctx context.Context, expr string, w window) (rangeResult, error) {
	var result rangeResult
	streams := map[string]*model.SampleStream{}
	for t := w.first; t <= w.last; t += w.step {
		var vector model.Vector
		err := n.try(ctx, func(ctx context.Context) error {
			v, warnings, infos, err := n.api.Query(ctx, expr, time.UnixMilli(t))
			if err != nil {
				return queryError(err)
			}
			result.warnings, result.infos = append(result.warnings, warnings...), append(result.infos, infos...)
			vector, err = asVector(v)
			return err
		})
		if err != nil {
			return rangeResult{}, err
		}

		for _, sample := range vector {
			if sample.Histogram != nil {
				return rangeResult{}, lastingError{error: errHistograms}
			}
			key := sample.Metric.String()
			if streams[key] == nil {
				streams[key] = &model.SampleStream{Metric: sample.Metric}
				result.matrix = append(result.matrix, streams[key])
			}
			streams[key].Values = append(streams[key].Values, model.SamplePair{Timestamp: model.Time(t), Value: sample.Value})
		}
	}
	return result, nil
}

// asVector returns the result of an instant query as a rule records it.
func asVector(v model.Value) (model.Vector, error) {
	switch v := v.(type) {
	case model.Vector:
		return v, nil
	case *model.Scalar:
		return model.Vector{{Value: v.Value}}, nil
	}
	return nil, lastingError{error: fmt.Errorf("query: the answer is a %s", v.Type())}
}

// serverConfig is what a backfill needs of the server's configuration.
type serverConfig struct {
	// Global has the interval and the query offset for groups without their own.
	Global struct {
		Interval model.Duration `yaml:"evaluation_interval"`
		Offset   model.Duration `yaml:"rule_query_offset"`
	}
	ReceiveRules []yaml.Node `yaml:"receive_relabel_configs"`
	RemoteWrite  []yaml.Node `yaml:"remote_write"`
}

// config returns the server's configuration. The error wraps a deniedError if the user may not read it.
func (n *rulesNode) config(ctx context.Context) (*serverConfig, error) {
	var config v1.ConfigResult
	err := n.try(ctx, func(ctx context.Context) (err error) {
		config, err = n.api.Config(ctx)
		if apiclient.IsDenied(err) {
			return lastingError{error: deniedError{apiclient.WithDetail(err)}}
		}
		var refused *v1.Error
		if errors.As(err, &refused) && refused.Type == v1.ErrClient {
			return lastingError{error: apiclient.WithDetail(err)}
		}
		return apiclient.WithDetail(err)
	})

	var c serverConfig
	if err == nil {
		err = yaml.Unmarshal([]byte(config.YAML), &c)
	}
	if err != nil {
		return nil, fmt.Errorf("read the server's configuration: %w", err)
	}
	return &c, nil
}

// maxSamplesSent is the most samples of one request.
const maxSamplesSent = 20_000

// write sends series in requests of bounded size.
func (n *rulesNode) write(ctx context.Context, all []prompb.TimeSeries) error {
	for len(all) > 0 {
		count, samples := 0, 0
		for count < len(all) && (count == 0 || samples+len(all[count].Samples) <= maxSamplesSent) {
			samples += len(all[count].Samples)
			count++
		}
		if err := n.send(ctx, &prompb.WriteRequest{Timeseries: all[:count]}); err != nil {
			return err
		}
		all = all[count:]
	}
	return nil
}

// writeRequest is a remote-write request of either version.
type writeRequest interface{ Marshal() ([]byte, error) }

func (n *rulesNode) send(ctx context.Context, request writeRequest) error {
	header := http.Header{"Content-Encoding": {"snappy"}}
	if _, ok := request.(*writev2.Request); ok {
		header.Set("Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request")
		header.Set("X-Prometheus-Remote-Write-Version", "2.0.0")
	} else {
		header.Set("Content-Type", "application/x-protobuf")
		header.Set("X-Prometheus-Remote-Write-Version", "0.1.0")
	}
	body, err := request.Marshal()
	if err != nil {
		return err
	}
	body = s2.EncodeSnappy(nil, body)
	return n.try(ctx, func(ctx context.Context) error { return n.post(ctx, header, body) })
}

func (n *rulesNode) post(ctx context.Context, header http.Header, body []byte) error {
	request := apiclient.Request{Method: http.MethodPost, Path: "/api/v1/write", Header: header, Body: bytes.NewReader(body)}
	resp, err := n.client.Do(ctx, request, apiclient.Limits{})
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}
	if resp.OK() || resp.StatusCode == http.StatusBadRequest { // Such a request is not sent again.
		n.droppedSamples.Add(droppedCount(resp.Header, intake.SamplesDroppedHeader))
		n.droppedExemplars.Add(droppedCount(resp.Header, intake.ExemplarsDroppedHeader))
	}
	if resp.OK() {
		return nil
	}
	err = fmt.Errorf("write: the server answered %s: %s", resp.Status, resp.Text())
	if resp.StatusCode/100 == 4 && resp.StatusCode != http.StatusTooManyRequests {
		return lastingError{err, resp.StatusCode}
	}
	return err
}
