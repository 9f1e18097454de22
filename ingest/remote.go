package ingest

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// ErrNotCoordinator is returned by a Store, and by Writer.Coordinate, if another node coordinates a shard of the write.
var ErrNotCoordinator = errors.New("this node is not a complete replica of the shard")

// maxMoves is how often a write is routed again because shards have moved while it was in progress.
const maxMoves = 4

// Forwarder sends series to the nodes that coordinate writes to their shards.
type Forwarder interface {
	// Route returns a function that reports whether another node coordinates a series, or nil if this node coordinates all.
	Route() func(series.Fingerprint) bool
	// Forward returns when the coordinators have stored r, and sets Refused in its runs. It uses no other runs of the batch,
	// and keeps nothing of it.
	Forward(ctx context.Context, r *Remote) (Result, error)
}

// Remote is the part of a batch that other nodes coordinate.
type Remote struct {
	Batch    *Batch
	Runs     []RemoteRun
	Metadata []frame.Metadata
}

// RemoteRun is a run whose labels are valid, and whose sender is elected.
type RemoteRun struct {
	Run         uint32 // index in Batch.Runs
	Labels      series.Labels
	Fingerprint series.Fingerprint
}

// MetadataFingerprint returns the fingerprint that decides the shard of a metadata entry: that of {__name__="metric"}.
func MetadataFingerprint(m *frame.Metadata) series.Fingerprint {
	var buf [128]byte
	return series.AppendPair(buf[:0], metricName, m.Metric).Fingerprint()
}

// Coordinate writes a batch that another node has forwarded. That node has enforced its scope and deduplicated it, and
// counts the result in its metrics. The batch is never forwarded again.
func (w *Writer) Coordinate(ctx context.Context, b *Batch) (Result, error) {
	return w.write(ctx, b, true)
}

// forwarding is the part of the scratch memory that separates local series from remote ones.
type forwarding struct {
	forwarded bool // the batch comes from another node
	moved     bool // the Store has returned ErrNotCoordinator
	isRemote  func(series.Fingerprint) bool
	remote    Remote
	// metadata is the metadata for the Store: that of the batch, or localMetadata.
	metadata, localMetadata []frame.Metadata
}

func (f *forwarding) reset() {
	clear(f.remote.Runs)
	clear(f.remote.Metadata)
	clear(f.localMetadata)
	*f = forwarding{
		forwarded: f.forwarded, localMetadata: f.localMetadata[:0],
		remote: Remote{Runs: f.remote.Runs[:0], Metadata: f.remote.Metadata[:0]},
	}
}

// route finds out which shards are remote, and splits the metadata. Runs are split when their labels are read.
func (w *Writer) route(b *Batch, s *scratch) {
	s.forwarding.reset()
	if s.scope == nil { // Metadata has no labels, so it is outside every scope.
		s.metadata = b.Metadata
	}
	if w.opts.Forwarder != nil {
		s.isRemote = w.opts.Forwarder.Route()
	}
	if s.isRemote == nil {
		return
	}
	for i := range s.metadata {
		if m := &s.metadata[i]; s.isRemote(MetadataFingerprint(m)) {
			s.remote.Metadata = append(s.remote.Metadata, *m)
		} else {
			s.localMetadata = append(s.localMetadata, *m)
		}
	}
	s.metadata = s.localMetadata
}

// deliver writes the local part of the batch, and forwards the rest. It returns what send returns.
func (w *Writer) deliver(ctx context.Context, b *Batch, s *scratch) (lost map[int]bool, err error) {
	w.fill(b, s)
	switch {
	case len(s.remote.Runs)+len(s.remote.Metadata) == 0:
		return w.send(ctx, b, s)
	case s.forwarded:
		return nil, ErrNotCoordinator
	}
	return w.sendAndForward(ctx, b, s)
}

func (w *Writer) sendAndForward(ctx context.Context, b *Batch, s *scratch) (lost map[int]bool, err error) {
	var local sync.WaitGroup
	local.Go(func() {
		lost, err = w.send(ctx, b, s)
		s.release()
	})
	s.remote.Batch = b
	res, remoteErr := w.opts.Forwarder.Forward(ctx, &s.remote)
	local.Wait()
	s.result.Written.Add(res.Written)
	s.result.Rejections.Merge(res.Rejections)
	return lost, cmp.Or(err, remoteErr)
}

// forwardPiece forwards the remote runs that were read so far, so that the memory of their labels can be reused.
func (w *Writer) forwardPiece(ctx context.Context, b *Batch, s *scratch) error {
	switch {
	case len(s.remote.Runs) == 0:
		return nil
	case s.forwarded:
		return ErrNotCoordinator
	}
	s.release()
	res, err := w.opts.Forwarder.Forward(ctx, &Remote{Batch: b, Runs: s.remote.Runs})
	s.result.Written.Add(res.Written)
	s.result.Rejections.Merge(res.Rejections)
	clear(s.remote.Runs)
	s.remote.Runs = s.remote.Runs[:0]
	return err
}

// withdraw returns all local runs, after the Store has refused their frame because a shard has moved.
func (w *Writer) withdraw(s *scratch) map[int]bool {
	w.starts.forget(s.refs)
	runs := map[int]bool{}
	for i, ref := range s.refs {
		if ref != 0 {
			runs[i] = true
		}
	}
	return runs
}
