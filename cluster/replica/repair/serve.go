package repair

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/storage/series"
)

// ErrNotWhole is returned for shards of which this node has no complete replica, according to the placement that it
// knows.
var ErrNotWhole = errors.New("the node lacks a complete replica of some of these shards")

// Serve answers another node's question for digests.
func (r *Repairer) Serve(ctx context.Context, req []byte) ([]byte, error) {
	q, err := decodeDigestRequest(req)
	if err != nil {
		return nil, err
	}
	if !r.holds(q.Shards) {
		return nil, ErrNotWhole
	}
	// Check this before the digests are computed: otherwise samples that are lost meanwhile might be missing in both.
	a := digestResponse{forgot: r.forgot(q.Mint, q.Maxt)}
	if a.digests, err = r.digests(ctx, q); err != nil {
		return nil, err
	}
	a.forgot = a.forgot || r.forgot(q.Mint, q.Maxt)
	r.metrics.answered.Add(float64(len(a.digests)))
	return a.encode(), nil
}

// holds reports whether this node has complete replicas of some shards, or of the shards of some parts.
func (r *Repairer) holds(set *series.ShardSet) bool {
	p := r.opts.Cluster.Placement()
	if p == nil || set.Bits < p.Bits {
		return false
	}
	for _, s := range list(set) {
		if !holdsWhole(p, s>>(set.Bits-p.Bits), r.opts.Self) {
			return false
		}
	}
	return true
}

// forgot reports whether this node has lost samples of a time range.
func (r *Repairer) forgot(mint, maxt int64) bool {
	for _, g := range r.Gaps() {
		if g.Forgot && g.From <= maxt && mint <= g.To {
			return true
		}
	}
	return false
}
