package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sort"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/follow/wire"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
)

// Old samples of a region come to its copy as the region has stored them. The node that follows reads them once, and gives them to all
// nodes that have replicas of their shards. Each keeps what it lacks.

// storedMethod takes a stretch, and then blocks of its series.
const storedMethod = "follow.stored"

// firstSample returns a time before which there are no samples, to the day.
func firstSample(ctx context.Context, e *querier.Engine, longest time.Duration) int64 {
	const day = 24 * time.Hour
	now, whole := time.Now(), e.Whole()
	var failed error
	days := sort.Search(int(longest/day)+1, func(n int) bool { // How many days back is there nothing more?
		set, err := whole.Select(ctx, series.Selector{Mint: math.MinInt64, Maxt: now.Add(-time.Duration(n) * day).UnixMilli(), SkipChunks: true, Limit: 1})
		if err != nil {
			failed = err
			return true
		}
		some := set.Next()
		failed = errors.Join(failed, set.Err(), set.Close())
		return !some
	})
	if failed != nil {
		return math.MinInt64 // All times may have samples.
	}
	return now.Add(-time.Duration(days) * day).UnixMilli()
}

// mend stores samples that this node lacks.
func mend(ctx context.Context, db *storage.DB, of wire.Stretch, set *wire.Stored) error {
	_, err := db.Mend(ctx, set, series.Selector{Mint: of.Mint, Maxt: of.Maxt, Shards: of.Parts.Shards()})
	return err
}

// serveStored registers the method for other nodes of a copy.
func (r *member) serveStored() {
	r.cluster.Handle(rpc.Method{Name: storedMethod, Class: rpc.Bulk, MaxMessage: wire.MaxBlock}, func(ctx context.Context, _ rpc.Identity, s rpc.Stream) error {
		msg, err := s.Recv(nil)
		if err != nil {
			return err
		}
		of, err := wire.DecodeStretch(msg)
		if err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		return mend(ctx, r.db, of, wire.NewStored(func() (block []byte, err error) {
			msg, err = s.Recv(msg[:0])
			return msg, err
		}))
	})
}

var errPlacementChanged = errors.New("the placement has changed meanwhile")

// complete returns an error if some node of the placement is not alive.
func (r *member) complete() error {
	p := r.cluster.Placement()
	if p == nil {
		return errors.New("there is no placement yet")
	}
	for _, n := range p.Nodes {
		if n.ID != r.cluster.Self() && !r.cluster.Alive(n.ID) {
			return fmt.Errorf("%s is not alive", n.Name)
		}
	}
	return nil
}

// storeOld has all nodes store what they are to have of some blocks.
func (r *member) storeOld(ctx context.Context, of wire.Stretch, blocks [][]byte) error {
	p := r.cluster.Placement()
	all, ctx := errgroup.WithContext(ctx)
	for _, n := range p.Nodes {
		own := wire.Stretch{Span: of.Span, Parts: partsOn(p, n.ID).And(of.Parts)}
		switch {
		case own.Parts.Empty():
		case n.ID == r.cluster.Self():
			all.Go(func() error { return mend(ctx, r.db, own, wire.StoredIn(blocks)) })
		default:
			all.Go(func() error {
				if err := r.sendOld(ctx, n.ID, own, blocks); err != nil {
					return fmt.Errorf("%s: %w", n.Name, err)
				}
				return nil
			})
		}
	}
	if err := all.Wait(); err != nil {
		return err
	}
	if r.cluster.Placement() != p {
		return errPlacementChanged // A new replica may lack it.
	}
	return nil
}

// partsOn returns the parts of which a node has replicas, also incomplete ones. In a cluster with more shards than there
// are parts, they include shards that the node does not hold. It drops these later, like shards that have moved away.
func partsOn(p *placement.Placement, id placement.NodeID) wire.Parts {
	held := &series.ShardSet{Bits: p.Bits}
	for s := range p.Shards {
		if p.Holds(series.Shard(s), id) {
			held.Add(series.Shard(s))
		}
	}
	return wire.PartsOf(held.Overlapping(wire.PartBits))
}

// sendOld gives blocks to another node, and waits until it has stored them.
func (r *member) sendOld(ctx context.Context, to placement.NodeID, of wire.Stretch, blocks [][]byte) error {
	s, err := r.cluster.Open(ctx, to, storedMethod)
	if err != nil {
		return err
	}
	defer s.Close()
	err = s.Send(wire.AppendStretch(nil, of))
	for i := 0; i < len(blocks) && err == nil; i++ {
		err = s.Send(blocks[i])
	}
	if err == nil {
		err = s.CloseSend()
	}
	if err != nil && !errors.Is(err, io.EOF) { // Then Recv has the handler's error.
		return err
	}
	if _, err = s.Recv(nil); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
