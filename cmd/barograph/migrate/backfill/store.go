package backfill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

// ServerConfig is what a backfill needs of the server's configuration.
type ServerConfig struct {
	// Global has the interval and the query offset for groups without their own.
	Global struct {
		Interval model.Duration `yaml:"evaluation_interval"`
		Offset   model.Duration `yaml:"rule_query_offset"`
	}
	ReceiveRules []yaml.Node `yaml:"receive_relabel_configs"`
	RemoteWrite  []yaml.Node `yaml:"remote_write"`
}

// ReadServerConfig returns the server's configuration.
func ReadServerConfig(ctx context.Context, server *migrate.Destination) (*ServerConfig, error) {
	var config v1.ConfigResult
	_, err := server.Client.Caller(apiclient.NoSamples, server.Retries()).Query(ctx, func(api v1.API) (_ v1.Warnings, err error) {
		config, err = api.Config(ctx)
		return nil, apiclient.WithDetail(err)
	})

	var c ServerConfig
	if err == nil {
		err = yaml.Unmarshal([]byte(config.YAML), &c)
	}
	if err != nil {
		return nil, fmt.Errorf("read the server's configuration: %w", err)
	}
	return &c, nil
}

// Store stores the results of a backfill, and counts them.
//
// Remote write is closest to how a rule writes: it is cheap for small requests, and the samples reach the server's own
// remote_write. But the server relabels what it receives that way, unlike the results of rules, and does not say which samples have
// expired. Where that matters, the results are sent as chunks, which need the same role and keep to the same scope.
//
// Only the response to chunks says whether the server keeps other values. So chunks also follow what was sent by remote write.
type Store struct {
	server *migrate.Destination
	client *bulk.Client
	// onlyChunks is set if remote write is not used. Otherwise chunks is nil if the server cannot check what it has received.
	onlyChunks bool
	chunks     *bulk.Sender

	// accepted counts the samples that the server has taken, and expired those that its retention rules do not keep.
	accepted, expired int64
}

// OpenStore returns the store for results from a time on, which must be closed. config is nil if the user may not read it.
func OpenStore(ctx context.Context, s cli.Streams, server *migrate.Destination, config *ServerConfig, from int64) (*Store, error) {
	client := bulk.NewClient(server.Client.URL, server.Client.HTTP)
	store := &Store{server: server, client: client}

	var target bulk.Target
	err := server.Retries().Do(ctx, func() (err error) {
		target, err = client.Describe(ctx)
		return err
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("backfill: %w", err)
	case !needsChunks(target, config, time.Since(time.UnixMilli(from))):
		if target.ChecksReceived {
			store.chunks = client.NewSender(ctx, bulk.SenderOptions{Retrying: cli.WarnOfRetries(s.Err), Received: true})
		}
		return store, nil
	}

	if !target.TextAsChunks && (config == nil || len(config.RemoteWrite) > 0) {
		fmt.Fprintln(s.Err, "barograph: note: the results are sent as chunks, which the server does not forward by remote write")
	}
	store.chunks, store.onlyChunks = client.NewSender(ctx, bulk.SenderOptions{Retrying: cli.WarnOfRetries(s.Err)}), true
	return store, nil
}

// needsChunks reports whether the server may relabel or silently expire results of some age that it gets by remote write.
func needsChunks(target bulk.Target, config *ServerConfig, age time.Duration) bool {
	if target.HidesRules && age > expiry.Day { // No rule keeps its series for less.
		return true
	}
	if slices.ContainsFunc(target.Rules, func(r expiry.Rule) bool { return age > r.Keep() }) {
		return true
	}
	if config == nil {
		return !target.TextAsChunks
	}
	return len(config.ReceiveRules) > 0
}

// Close releases the store.
func (r *Store) Close() {
	if r.chunks != nil {
		r.chunks.Close()
	}
}

// Write implements Options.Write. It returns when queries find the series. It fails if the server has dropped or rejected a sample
// that has not expired.
func (r *Store) Write(ctx context.Context, all []prompb.TimeSeries) (expired bool, _ error) {
	if !r.onlyChunks {
		return false, r.writeSamples(ctx, all)
	}
	before := r.expired
	err := r.writeChunks(all)
	return r.expired > before, err
}

// writeSamples sends results by remote write, and then as chunks if the server can check them.
func (r *Store) writeSamples(ctx context.Context, all []prompb.TimeSeries) error {
	if err := r.server.Write(ctx, all); err != nil {
		return err
	}
	for _, s := range all {
		r.accepted += int64(len(s.Samples))
	}

	// The configuration may have been reloaded, or another node may have another one.
	if dropped, _ := r.server.Dropped(); dropped > 0 {
		r.accepted -= dropped
		return fmt.Errorf("the server's receive_relabel_configs dropped %s, although it had no such rules when the backfill began", cli.Counted(dropped, "sample"))
	}
	if r.chunks == nil {
		return nil
	}
	return r.sendChunks(all)
}

// Result says what the server has left out of the accepted samples.
func (r *Store) Result() bulk.Result {
	if r.chunks == nil {
		return bulk.Result{}
	}
	return r.chunks.Result()
}

// Stored returns the number of samples that the server keeps.
func (r *Store) Stored() int64 {
	result := r.Result()
	return r.accepted - result.LeftOut()
}

// Expired returns the number of samples that the server's retention rules do not keep.
func (r *Store) Expired() int64 { return r.expired }

// CheckSizeLimit returns an error if the server's size limit has no room for the results.
func (r *Store) CheckSizeLimit(ctx context.Context) error { return r.client.CheckSizeLimit(ctx) }

func (r *Store) sendChunks(all []prompb.TimeSeries) error {
	for _, s := range all {
		encoded, err := encodeResult(s)
		if err != nil {
			return err
		}
		if err := r.chunks.Add(encoded); err != nil {
			return err
		}
	}
	return r.chunks.Flush()
}

func (r *Store) writeChunks(all []prompb.TimeSeries) error {
	errs := []error{r.sendChunks(all)}

	result := r.chunks.Result()
	r.accepted = result.Samples
	for _, rejected := range result.Rejected {
		if rejected.ID == ingest.Expired.ID() {
			r.expired = rejected.Samples
			continue
		}
		errs = append(errs, fmt.Errorf("the server rejected %s: %s: %s: %s", cli.Counted(rejected.Samples, "sample"), rejected.ID, rejected.Message, rejected.First))
	}
	return errors.Join(errs...)
}

// encodeResult encodes a series whose labels and samples are sorted.
func encodeResult(s prompb.TimeSeries) (chunk.Series, error) {
	var builder chunk.Builder
	for _, sample := range s.Samples {
		if err := builder.Append(series.Sample{T: sample.Timestamp, V: sample.Value}); err != nil {
			return chunk.Series{}, fmt.Errorf("encode a result: %w", err)
		}
	}

	ls := series.FromLabels(nil, s.ToLabels(new(labels.ScratchBuilder), nil))
	return chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: builder.Close(nil)}, nil
}
