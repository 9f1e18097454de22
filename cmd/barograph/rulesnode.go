package main

import (
	"bytes"
	"context"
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

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// rulesNode is the server that rules are evaluated against. It is read by queries, and written to by remote
// write. Temporary errors are retried.
type rulesNode struct {
	client  *apiclient.Client
	retries httpretry.Budget
	// retrying, if set, is told of each error that is retried.
	retrying func(error)

	// These count what the server's relabeling has dropped of all writes.
	droppedSamples, droppedExemplars atomic.Int64
}

func newRulesNode(t *cli.Target) (*rulesNode, error) {
	client, err := t.Client()
	if err != nil {
		return nil, err
	}
	retries := httpretry.Budget{Attempts: 5, Delays: backoff.Policy{Initial: time.Second, Max: 8 * time.Second}}
	return &rulesNode{client: client, retries: retries}, nil
}

// budget returns the retries of a request. The notice of a retry begins with the prefix.
func (n *rulesNode) budget(prefix string) httpretry.Budget {
	retries := n.retries
	if n.retrying != nil {
		retries.Retrying = func(_ int, _ time.Duration, err error) { n.retrying(fmt.Errorf("%s%w", prefix, err)) }
	}
	return retries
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

// config returns the server's configuration.
func (n *rulesNode) config(ctx context.Context) (*serverConfig, error) {
	var config v1.ConfigResult
	_, err := n.client.Caller(apiclient.NoSamples, n.budget("")).Query(ctx, func(api v1.API) (_ v1.Warnings, err error) {
		config, err = api.Config(ctx)
		return nil, apiclient.WithDetail(err)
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
	return n.post(ctx, header, s2.EncodeSnappy(nil, body))
}

func (n *rulesNode) post(ctx context.Context, header http.Header, body []byte) error {
	header.Set(remotewrite.ImportHeader, "true")
	request := apiclient.Request{Method: http.MethodPost, Path: "/api/v1/write", Header: header, Body: bytes.NewReader(body), Idempotent: true}
	resp, err := n.client.Caller(apiclient.NoSamples, n.budget("write: ")).Do(ctx, request, apiclient.Limits{})
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}

	if resp.OK() || resp.StatusCode == http.StatusBadRequest { // The valid part of such a request is stored.
		n.droppedSamples.Add(droppedCount(resp.Header, intake.SamplesDroppedHeader))
		n.droppedExemplars.Add(droppedCount(resp.Header, intake.ExemplarsDroppedHeader))
	}
	if err := resp.Err(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}
