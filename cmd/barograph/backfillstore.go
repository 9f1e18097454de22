package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

// resultStore stores the results of a backfill, and counts them.
//
// Remote write is closest to how a rule writes: it is cheap for small requests, and the samples reach the server's own
// remote_write. But the server relabels what it receives that way, unlike the results of rules, and does not say which samples have
// expired. Where that matters, the results are sent as chunks, which need the same role and keep to the same scope.
//
// Only the response to chunks says whether the server keeps other values. So chunks also follow what was sent by remote write.
type resultStore struct {
	node   *rulesNode
	client *bulk.Client
	// onlyChunks is set if remote write is not used. Otherwise chunks is nil if the server cannot check what it has received.
	onlyChunks bool
	chunks     *bulk.Sender

	// accepted counts the samples that the server has taken, and expired those that its retention rules do not keep.
	accepted, expired int64
}

// openResultStore returns the store for results from a time on, which must be closed. config is nil if the user may not read it.
func openResultStore(ctx context.Context, s cli.Streams, node *rulesNode, config *serverConfig, from int64) (*resultStore, error) {
	client := bulk.NewClient(node.client.URL, node.client.HTTP)
	store := &resultStore{node: node, client: client}

	var target bulk.Target
	err := node.budget("").Do(ctx, func() (err error) {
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
func needsChunks(target bulk.Target, config *serverConfig, age time.Duration) bool {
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

func (r *resultStore) close() {
	if r.chunks != nil {
		r.chunks.Close()
	}
}

// write returns when queries find the series. It fails if the server has dropped or rejected a sample that has not expired.
func (r *resultStore) write(ctx context.Context, all []prompb.TimeSeries) error {
	if r.onlyChunks {
		return r.writeChunks(all)
	}

	if err := r.node.write(ctx, all); err != nil {
		return err
	}
	for _, s := range all {
		r.accepted += int64(len(s.Samples))
	}

	// The configuration may have been reloaded, or another node may have another one.
	if dropped := r.node.droppedSamples.Load(); dropped > 0 {
		r.accepted -= dropped
		return fmt.Errorf("the server's receive_relabel_configs dropped %s, although it had no such rules when the backfill began", cli.Counted(dropped, "sample"))
	}
	if r.chunks == nil {
		return nil
	}
	return r.sendChunks(all)
}

// result says what the server has left out of the accepted samples.
func (r *resultStore) result() bulk.Result {
	if r.chunks == nil {
		return bulk.Result{}
	}
	return r.chunks.Result()
}

func (r *resultStore) sendChunks(all []prompb.TimeSeries) error {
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

func (r *resultStore) writeChunks(all []prompb.TimeSeries) error {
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
