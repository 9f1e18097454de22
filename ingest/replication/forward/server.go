package forward

import (
	"context"
	"errors"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/buffers"
)

const (
	// memoryFactor estimates the memory of a request in progress, relative to its decompressed size.
	memoryFactor = 3
	// maxPooled is the number of runs or samples above which the memory of a request is not reused.
	maxPooled = 1 << 14
)

// Server coordinates the writes that other nodes forward.
type Server struct {
	opts     ServerOptions
	hasher   *ingest.Hasher
	requests sync.Pool // of *request
	samples  prometheus.Counter
}

// NewServer returns a Server.
func NewServer(opts ServerOptions) *Server {
	s := &Server{opts: opts, hasher: ingest.NewHasher()}
	s.requests.New = func() any { return new(request) }
	s.samples = promauto.With(opts.Registerer).NewCounter(prometheus.CounterOpts{
		Name: "barograph_coordinator_forwarded_samples_total",
		Help: "Samples and histograms that other nodes forwarded to this node, and that it stored on a quorum of replicas.",
	})
	return s
}

// Serve writes a request of another node, and returns the response. An error means that the request is malformed.
func (s *Server) Serve(ctx context.Context, from placement.NodeID, msg []byte) ([]byte, error) {
	size, err := decodedSize(msg)
	if err != nil {
		return nil, err
	}

	// The charge does not depend on compression, so finalizing an upgrade does not change which requests fit.
	release, err := s.opts.Reserve(memoryFactor * int64(size))
	if err != nil {
		return appendFailed(nil, ingest.AsError(err)), nil
	}
	defer release()

	if isCompressed(msg) {
		buf := buffers.Get(buffers.RoundUp(size))
		defer buffers.Put(buf)
		msg, err = decompress(*buf, msg)
		if err != nil {
			return nil, err
		}
	}
	return s.coordinate(ctx, from, msg)
}

// coordinate is Serve for an uncompressed request whose memory is reserved.
func (s *Server) coordinate(ctx context.Context, from placement.NodeID, msg []byte) ([]byte, error) {
	q := s.requests.Get().(*request)
	defer s.recycle(q)
	for {
		if err := q.decode(msg, s.hasher); err != nil {
			return nil, err
		}
		before := s.epoch()
		res, err := s.opts.Coordinate(ctx, &q.batch)
		switch {
		case err == nil:
			return s.stored(&q.batch, res), nil
		case !errors.Is(err, ingest.ErrNotCoordinator):
			return appendFailed(nil, ingest.AsError(err)), nil
		case before >= q.epoch || !s.opts.Placements.CatchUp(ctx, from, q.epoch):
			return appendMoved(nil, s.epoch()), nil
		}
	}
}

func (s *Server) epoch() uint64 {
	if p := s.opts.Placements.Placement(); p != nil {
		return p.Epoch
	}
	return 0
}

// stored returns the response for a batch that has a quorum. Its hints are in the outbox by now.
func (s *Server) stored(b *ingest.Batch, res ingest.Result) []byte {
	s.samples.Add(float64(res.Written.Samples + res.Written.Histograms))
	response := stored{result: res, gaps: s.opts.Gaps()}
	for i := range b.Runs {
		if b.Runs[i].Refused {
			response.refused = append(response.refused, uint32(i))
		}
	}
	return response.append(make([]byte, 0, 32))
}

func (s *Server) recycle(q *request) {
	if q.reset(); cap(q.batch.Runs) <= maxPooled && cap(q.batch.Times) <= maxPooled {
		s.requests.Put(q)
	}
}
