package migrate

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// Destination is the server that an import or a backfill writes to by remote write. Temporary errors are retried.
type Destination struct {
	Client *apiclient.Client
	// Retrying, if set, is told of each error that is retried.
	Retrying func(error)

	retries                          httpretry.Budget
	droppedSamples, droppedExemplars atomic.Int64
}

// NewDestination returns the Destination that a client reaches.
func NewDestination(client *apiclient.Client) *Destination {
	retries := httpretry.Budget{Attempts: 5, Delays: backoff.Policy{Initial: time.Second, Max: 8 * time.Second}}
	return &Destination{Client: client, retries: retries}
}

// Retries returns the budget for other requests to the server, such as queries.
func (d *Destination) Retries() httpretry.Budget { return d.budget("") }

// budget returns the retries of a request. The notice of a retry begins with the prefix.
func (d *Destination) budget(prefix string) httpretry.Budget {
	retries := d.retries
	if d.Retrying != nil {
		retries.Retrying = func(_ int, _ time.Duration, err error) { d.Retrying(fmt.Errorf("%s%w", prefix, err)) }
	}
	return retries
}

// MaxSamplesSent is the most samples of one request.
const MaxSamplesSent = 20_000

// Write sends series in requests of bounded size.
func (d *Destination) Write(ctx context.Context, all []prompb.TimeSeries) error {
	for len(all) > 0 {
		count, samples := 0, 0
		for count < len(all) && (count == 0 || samples+len(all[count].Samples) <= MaxSamplesSent) {
			samples += len(all[count].Samples)
			count++
		}
		if err := d.Send(ctx, &prompb.WriteRequest{Timeseries: all[:count]}); err != nil {
			return err
		}
		all = all[count:]
	}
	return nil
}

// WriteRequest is a remote-write request of either version.
type WriteRequest interface{ Marshal() ([]byte, error) }

// Send sends one request, and counts what the server drops of it.
func (d *Destination) Send(ctx context.Context, message WriteRequest) error {
	header := http.Header{"Content-Encoding": {"snappy"}}
	header.Set(remotewrite.ImportHeader, "true")
	if _, ok := message.(*writev2.Request); ok {
		header.Set("Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request")
		header.Set("X-Prometheus-Remote-Write-Version", "2.0.0")
	} else {
		header.Set("Content-Type", "application/x-protobuf")
		header.Set("X-Prometheus-Remote-Write-Version", "0.1.0")
	}

	body, err := message.Marshal()
	if err != nil {
		return err
	}
	body = s2.EncodeSnappy(nil, body)

	request := apiclient.Request{Method: http.MethodPost, Path: "/api/v1/write", Header: header, Body: bytes.NewReader(body), Idempotent: true}
	resp, err := d.Client.Caller(apiclient.NoSamples, d.budget("write: ")).Do(ctx, request, apiclient.Limits{})
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}

	if resp.OK() || resp.StatusCode == http.StatusBadRequest { // The valid part of such a request is stored.
		d.droppedSamples.Add(DroppedCount(resp.Header, intake.SamplesDroppedHeader))
		d.droppedExemplars.Add(DroppedCount(resp.Header, intake.ExemplarsDroppedHeader))
	}
	if err := resp.Err(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// Dropped returns what the server's relabeling has dropped of all writes.
func (d *Destination) Dropped() (samples, exemplars int64) {
	return d.droppedSamples.Load(), d.droppedExemplars.Load()
}

// DroppedCount returns the count in a header about what relabeling has dropped, or 0 if there is none.
func DroppedCount(header http.Header, name string) int64 {
	n, err := strconv.ParseInt(header.Get(name), 10, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// PrintDropped says how many samples or exemplars the server has dropped on purpose, if any.
func PrintDropped(w io.Writer, n int64, noun string) {
	if n > 0 {
		fmt.Fprintf(w, "the server's relabeling rules dropped %s\n", cli.Counted(n, noun))
	}
}
