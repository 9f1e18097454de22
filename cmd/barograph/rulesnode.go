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
