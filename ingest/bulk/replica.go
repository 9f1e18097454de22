package bulk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// maxStores is the number of bundles that a replica has in memory. Others wait in the flow control of their streams.
	maxStores = 2
	// readyTimeout is how long a replica waits to join its cluster, and to carry out deletions.
	readyTimeout = 15 * time.Second
)

// storeLocal stores series on this node. load is called when there is memory for them. It adds what it leaves out to left.
func (c *Cluster) storeLocal(ctx context.Context, o order, left leftOut, load func() ([]chunk.Series, error)) error {
	if c.opts.WaitForMerges != nil {
		if err := c.opts.WaitForMerges(ctx); err != nil {
			return err
		}
	}
	if err := c.awaitDeletions(ctx, o, func() error { return nil }); err != nil { // It need not hold a slot while it waits.
		return err
	}
	if err := c.storing.acquire(ctx); err != nil {
		return err
	}
	defer c.storing.release()
	all, err := load()
	if err != nil {
		return err
	}
	if err := c.awaitDeletions(ctx, o, func() error { return c.opts.Backfill(ctx, all, left.add) }); err != nil {
		return err
	}
	return c.checkEpoch(o.epoch) // A copy to a new replica may have begun meanwhile.
}

// awaitDeletions calls f when this node has carried out exactly the deletions of an order, unless its placement is too old.
func (c *Cluster) awaitDeletions(ctx context.Context, o order, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := c.awaitJoined(ctx); err != nil {
		return err
	}
	return c.member.AfterDeletion(ctx, o.deletion, func(last uint64) error {
		if last > o.deletion {
			return &overtaken{deletion: last}
		}
		if err := c.checkEpoch(o.epoch); err != nil {
			return err
		}
		return f()
	})
}

func (c *Cluster) awaitJoined(ctx context.Context) error {
	select {
	case <-c.member.Joined():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the node is still starting: %w", context.Cause(ctx))
	}
}

// checkEpoch returns an error if an import with the placement of that epoch may miss a replica.
func (c *Cluster) checkEpoch(epoch uint64) error {
	if p := c.peers.Placement(); epoch < p.Fence {
		return &overtaken{epoch: p.Epoch}
	}
	return nil
}

// recordLocal records a loss on this node, for a coordinator.
func (c *Cluster) recordLocal(ctx context.Context, coordinator placement.NodeID, l loss) error {
	if err := c.awaitJoined(ctx); err != nil {
		return err
	}
	// The loss of a node that is not in this node's placement would be forgotten at once.
	if err := c.member.CatchUp(ctx, coordinator, l.epoch); err != nil {
		return err
	}
	if err := c.member.RecordLoss(l.nodes, l.span); err != nil {
		return err
	}
	return c.checkEpoch(l.epoch) // A copy may have begun from a node whose gap was unknown.
}

func (c *Cluster) storeRemote(ctx context.Context, to placement.NodeID, o order, body []byte, left leftOut) error {
	s, err := c.peers.Open(ctx, to, storeMethod)
	if err != nil {
		return err
	}
	defer s.Close()

	version := byte(displacedVersion)
	if c.peers.AllSupport(protocol.CheckedImports) {
		version = conflictsVersion
	}
	if err = s.Send(o.encodeStore(version)); err == nil {
		err = s.Send(body)
	}
	if err != nil && !errors.Is(err, io.EOF) { // After io.EOF, Recv returns the handler's response.
		return err
	}
	reply, err := s.Recv(nil)
	if err != nil {
		return err
	}
	if err := decodeReply(reply); err != nil {
		return err
	}

	counts, err := s.Recv(nil)
	if err != nil {
		return err
	}
	return left.addEncoded(counts, version)
}

func (c *Cluster) serveStore(ctx context.Context, _ rpc.Identity, s rpc.Stream) error {
	msg, err := s.Recv(nil)
	if err != nil {
		return err
	}
	o, version, err := decodeStoreOrder(msg)
	if err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	memory := c.opts.Limits.Hold()
	defer memory.Release()
	left := leftOut{}
	outcome := c.storeLocal(ctx, o, left, func() ([]chunk.Series, error) {
		body, err := s.Recv(nil)
		if err != nil {
			return nil, err
		}
		return bundle.Decode(body, memory.Grow)
	})

	reply, err := encodeReply(outcome)
	if err != nil {
		return err
	}
	if err := s.Send(reply); err != nil || outcome != nil || version < displacedVersion {
		return err
	}
	return s.Send(left.encode(version))
}

func (c *Cluster) recordRemote(ctx context.Context, to placement.NodeID, l loss) error {
	reply, err := c.peers.Call(ctx, to, lossMethod, l.encode())
	if err != nil {
		return err
	}
	return decodeReply(reply)
}

func (c *Cluster) serveLoss(ctx context.Context, from rpc.Identity, request []byte) ([]byte, error) {
	l, err := decodeLoss(request)
	if err != nil {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	return encodeReply(c.recordLocal(ctx, from.Node, l))
}
