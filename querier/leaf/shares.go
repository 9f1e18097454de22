package leaf

import (
	"context"
	"errors"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxShareBits divides all series no further than into the bands of a merged part, which lie apart on disk.
	maxShareBits = 3
	// minShareBytes is the least estimated size of a share, each of which visits every part.
	minShareBytes = 2 << 20
	// workersPerShare read its parts and evaluate its series together. A share for each worker would cost a third more CPU time.
	workersPerShare = 4
)

var errUnshared = errors.New("the batch has to be evaluated again, in one share")

// sharing divides the batches of a request among groups of idle workers. Each group selects and evaluates a range of
// fingerprints. Together they hold the series of one batch, so more cores need hardly more memory.
type sharing struct {
	req     Request
	workers int
	size    Size

	mu struct {
		sync.Mutex
		// held counts the series of all attempts that have not failed, and reported the calls of Params.Hold.
		held, reported int
	}
}

func newSharing(req Request, workers int, size Size) *sharing {
	s := &sharing{req: req, workers: workers, size: size}
	if workers < 2*workersPerShare || size.Shares < 2 {
		return s
	}
	s.req.Params.Hold = func(one chunk.Series) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.held++
		if s.mu.held <= s.mu.reported {
			return nil
		}
		if err := req.Params.Hold(one); err != nil {
			return err
		}
		s.mu.reported++
		return nil
	}
	return s
}

// over is Over for a batch. If its shares fail, or take more than maxBytes, it returns errUnshared and divides no more batches.
// So dividing causes no errors, and changes none.
func (s *sharing) over(ctx context.Context, read Select, batch series.Selector, maxBytes int64) (*Partial, error) {
	shares := s.divide(batch.Shards)
	if len(shares) < 2 {
		return Over(ctx, read, batch, s.req)
	}

	if batch.ReadAhead != nil {
		batch.ReadAhead = new(*batch.ReadAhead)
		batch.ReadAhead.Current = batch.Shards
	}
	batch.Take = (&selectionLimit{max: maxBytes}).before(batch.Take)

	heldBefore := s.mu.held // No other goroutine runs here, or below.
	part, err := s.overShares(ctx, read, batch, shares)
	if err != nil && ctx.Err() == nil {
		s.workers, s.mu.held = 1, heldBefore
		return nil, errUnshared
	}
	return part, err
}

func (s *sharing) overShares(ctx context.Context, read Select, batch series.Selector, shares []*series.ShardSet) (*Partial, error) {
	req := s.req
	req.Params.Workers = (s.workers + len(shares) - 1) / len(shares)
	req.Params.Cores = s.workers

	parts, began := make([]*eval.Part, len(shares)), time.Now()
	var worked atomic.Int64
	err := req.Params.Helpers.Run(ctx, "share", len(shares), s.workers-1, func(ctx context.Context, i int) error {
		sel, began := batch, time.Now()
		sel.Shards = shares[i]
		part, err := Over(ctx, read, sel, req)
		if err == nil {
			parts[i] = part.Part
			worked.Add(int64(time.Since(began)))
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	parts[0].Overlap += time.Duration(worked.Load()) - time.Since(began)
	merged, err := eval.TogetherLimited(batch.Take, parts...)
	if err != nil {
		return nil, err
	}
	return &Partial{Part: merged, batched: true}, nil
}

// divide returns the shares of a batch in ascending order, or fewer than two if it is not worth dividing now.
func (s *sharing) divide(batch *series.ShardSet) (shares []*series.ShardSet) {
	count := (1 + s.req.Params.Helpers.Idle(s.workers)) / workersPerShare
	if count < 2 || s.size.Shares < 2 {
		return nil
	}

	// A node may be asked for only some of its bands, so the shares consist of the ranges that the batch has.
	rangeBits := min(uint8(bits.Len(uint(s.size.Shares))-1), s.size.BatchBits+maxShareBits)
	if batch == nil {
		batch = &series.ShardSet{}
		batch.Add(0)
	}
	ranges := slices.Collect(batch.Overlapping(rangeBits).All())
	for some := range slices.Chunk(ranges, (len(ranges)+count-1)/count) {
		share := &series.ShardSet{Bits: rangeBits}
		for _, r := range some {
			share.Add(r)
		}
		shares = append(shares, share.Intersect(batch))
	}
	return shares
}
