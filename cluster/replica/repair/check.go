package repair

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// If each of three replicas compared itself with the other two, each would be read three times in a pass. So one replica of a
// shard, its checker, compares all of them when the first one asks, and remembers for a while that they were equal. Where they
// were not, or the checker fails, each node makes its own comparison.

const (
	// checkTimeout is how long a checker may take, including its wait for the checks of other nodes.
	checkTimeout = 3 * askTimeout
	// maxVerdictAge is the longest that a node relies on a check. Older ones belong to its previous pass.
	maxVerdictAge = pastEvery / 2
	// maxVerdicts limits the results that a checker remembers. Beyond that, it checks again for each replica.
	maxVerdicts = 1 << 17
)

// verdictKey names a shard in a time range.
type verdictKey struct {
	series.Span
	shard series.Shard
}

// verdicts has the start of the checks in which all replicas of one placement were equal.
type verdicts struct {
	epoch uint64
	equal map[verdictKey]time.Time
}

// checkRequest asks which shards are equal on all replicas.
type checkRequest struct {
	DigestRequest
	// epoch is that of the placement that says which the replicas are.
	epoch uint64
	// maxAge is how old a check may be.
	maxAge time.Duration
}

// checkResponse has a result for each shard of the request.
type checkResponse struct {
	// age is that of the oldest check that it relies on.
	age   time.Duration
	equal []bool
}

func (q *checkRequest) encode() []byte {
	b := binary.AppendUvarint([]byte{version}, q.epoch)
	b = binary.AppendUvarint(b, uint64(q.maxAge))
	return append(b, q.DigestRequest.encode()...)
}

func decodeCheckRequest(b []byte) (q checkRequest, err error) {
	d := open(b)
	q.epoch, q.maxAge = d.Uvarint(), time.Duration(d.UpTo(math.MaxInt64))
	if d.Err() != nil {
		return q, d.Err()
	}
	q.DigestRequest, err = decodeDigestRequest(d.Rest)
	return q, err
}

func (a *checkResponse) encode() []byte {
	b := binary.AppendUvarint([]byte{version}, uint64(a.age))
	for _, equal := range a.equal {
		if equal {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
	}
	return b
}

func decodeCheckResponse(b []byte, shards int) (a checkResponse, err error) {
	d := open(b)
	a.age = time.Duration(d.UpTo(math.MaxInt64))
	for range shards {
		a.equal = append(a.equal, d.UpTo(1) == 1)
	}
	return a, d.End()
}

// byChecker groups shards by their checker. It leaves out those that have a single replica, or a dead one.
func byChecker(p *placement.Placement, shards []series.Shard, alive func(placement.NodeID) bool) map[placement.NodeID][]series.Shard {
	groups := map[placement.NodeID][]series.Shard{}
	for _, s := range shards {
		complete, _ := p.Replicas(s)
		if len(complete) > 1 && !slices.ContainsFunc(complete, func(r placement.Replica) bool { return !alive(r.Node) }) {
			groups[complete[0].Node] = append(groups[complete[0].Node], s)
		}
	}
	return groups
}

// unconfirmed returns the shards of a request that their checkers do not report as equal on all replicas, and the time at which
// the oldest check of the others began.
func (r *Repairer) unconfirmed(ctx context.Context, p *placement.Placement, q DigestRequest, maxAge time.Duration) (left []series.Shard, oldest time.Time) {
	oldest = time.Now()
	equal := map[series.Shard]bool{}
	for checker, shards := range byChecker(p, list(q.Shards), r.opts.Cluster.Alive) {
		// This node may have lost samples while it was down, so a check from before its start says nothing.
		asked := time.Now()
		request := checkRequest{DigestRequest: q, epoch: p.Epoch, maxAge: min(maxAge, asked.Sub(r.started))}
		request.Shards = setOf(p.Bits, shards)

		response, err := r.askChecker(ctx, checker, request)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			r.opts.Logger.Info("Could not check some shards for all replicas; comparing them for this node", "node", checker, "err", err)
			continue
		}
		for i, s := range shards {
			equal[s] = response.equal[i]
		}
		if began := asked.Add(-response.age); began.Before(oldest) {
			oldest = began
		}
	}
	return slices.DeleteFunc(list(q.Shards), func(s series.Shard) bool { return equal[s] }), oldest
}

func (r *Repairer) askChecker(ctx context.Context, checker placement.NodeID, q checkRequest) (checkResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	if checker == r.opts.Self {
		return r.verdictsOn(ctx, q)
	}
	b, err := r.opts.Cluster.Call(ctx, checker, checkMethod, q.encode())
	if err != nil {
		return checkResponse{}, err
	}
	return decodeCheckResponse(b, q.Shards.Len())
}

var errOtherPlacement = errors.New("the node follows another placement")

// serveCheck responds to another node's checkRequest.
func (r *Repairer) serveCheck(ctx context.Context, _ placement.NodeID, req []byte) ([]byte, error) {
	q, err := decodeCheckRequest(req)
	if err != nil {
		return nil, err
	}
	response, err := r.verdictsOn(ctx, q)
	if err != nil {
		return nil, err
	}
	return response.encode(), nil
}

// verdictsOn checks the shards that have no recent verdict. Requests take turns, so that those for the same shards share one check.
func (r *Repairer) verdictsOn(ctx context.Context, q checkRequest) (response checkResponse, err error) {
	arrived := time.Now()
	var known verdicts
	select {
	case known = <-r.verdicts:
		defer func() { r.verdicts <- known }()
	case <-ctx.Done():
		return response, context.Cause(ctx)
	}
	p := r.opts.Cluster.Placement()
	if p == nil || p.Epoch != q.epoch || p.Bits != q.Shards.Bits {
		return response, errOtherPlacement
	}
	known.expire(p.Epoch, arrived)

	span, unchecked := series.Span{Mint: q.Mint, Maxt: q.Maxt}, q.DigestRequest
	unchecked.Shards = &series.ShardSet{Bits: p.Bits}
	for s := range q.Shards.All() {
		if began, ok := known.equal[verdictKey{span, s}]; ok && arrived.Sub(began) <= q.maxAge {
			response.age = max(response.age, arrived.Sub(began))
			r.metrics.reused.Inc()
		} else {
			unchecked.Shards.Add(s)
			delete(known.equal, verdictKey{span, s})
		}
	}

	began := time.Now()
	differ, err := r.check(ctx, p, unchecked)
	if err != nil {
		return response, err
	}
	for s := range q.Shards.All() {
		response.equal = append(response.equal, !differ[s])
		if unchecked.Shards.Contains(s) && !differ[s] && len(known.equal) < maxVerdicts {
			known.equal[verdictKey{span, s}] = began
		}
	}
	return response, nil
}

// expire forgets the checks that are too old, or were made with other replicas.
func (v *verdicts) expire(epoch uint64, now time.Time) {
	if v.equal == nil || v.epoch != epoch {
		*v = verdicts{epoch: epoch, equal: map[verdictKey]time.Time{}}
	}
	maps.DeleteFunc(v.equal, func(_ verdictKey, began time.Time) bool { return now.Sub(began) > maxVerdictAge })
}

// check has all replicas of some shards compute their digests at the same time, and returns the shards in which they differ.
func (r *Repairer) check(ctx context.Context, p *placement.Placement, q DigestRequest) (map[series.Shard]bool, error) {
	shards, responses := make([][]series.Shard, len(p.Nodes)), make([]digestResponse, len(p.Nodes))
	group, ctx := errgroup.WithContext(ctx)
	for i, n := range p.Nodes {
		shards[i] = shared(p, list(q.Shards), n.ID)
		if len(shards[i]) == 0 {
			continue
		}
		request := q
		request.Shards = setOf(p.Bits, shards[i])
		group.Go(func() (err error) {
			if n.ID == r.opts.Self {
				responses[i].digests, err = r.digests(ctx, request)
			} else {
				responses[i], err = r.ask(ctx, n.ID, request)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	first, differ := map[series.Shard][]series.Digest{}, map[series.Shard]bool{}
	for i, response := range responses {
		for j, s := range shards[i] {
			digests := response.digests[j*q.slots():][:q.slots()]
			if first[s] == nil {
				first[s] = digests
				continue
			}
			r.metrics.compared.Add(float64(len(digests)))
			differ[s] = differ[s] || !slices.Equal(digests, first[s])
		}
	}
	return differ, nil
}
