package cluster

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// wrongClock is how far a clock may differ from most others before it counts as wrong.
const wrongClock = wallclock.Tolerance

// judge returns the median of some clocks, relative to one of them, and whether most of them are close to it.
func judge(ahead []time.Duration) (median time.Duration, agree bool) {
	median, agreeing := medianOf(ahead)
	return median, agreeing > len(ahead)/2
}

// medianOf sorts the offsets of some clocks, and returns their median and how many are close to it.
func medianOf(ahead []time.Duration) (median time.Duration, agreeing int) {
	slices.Sort(ahead)
	n := len(ahead)
	median = (ahead[(n-1)/2] + ahead[n/2]) / 2
	for _, a := range ahead {
		if (a - median).Abs() < wrongClock {
			agreeing++
		}
	}
	return median, agreeing
}

// clocks returns how far the clocks of this node and of other living ones are ahead of the median, and whether most
// agree. If there are only two and they differ, nobody knows which is right.
func (c *Cluster) clocks() (ahead map[placement.NodeID]time.Duration, agree bool) {
	ahead = c.pool.Clocks()
	ahead[c.Self()] = 0
	list := make([]time.Duration, 0, len(ahead))
	for _, a := range ahead {
		list = append(list, a)
	}
	median, agree := judge(list)
	for id := range ahead {
		ahead[id] -= median
	}
	return ahead, agree
}

// WrongClocks returns the living nodes whose clocks differ from most others.
func (c *Cluster) WrongClocks() []placement.NodeID {
	var wrong []placement.NodeID
	ahead, agree := c.clocks()
	for id, a := range ahead {
		if agree && a.Abs() > wrongClock {
			wrong = append(wrong, id)
		}
	}
	return wrong
}

// watchClock checks this node's clock, and logs once when it becomes wrong or right.
func (c *Cluster) watchClock() {
	all, agree := c.clocks()
	if len(all) == 1 { // There is nothing to compare with.
		return
	}

	ahead := all[c.Self()]
	switch differs := ahead.Abs() > wrongClock; {
	case differs && !c.reconciler.differs:
		c.reconciler.differs = true
		c.opts.Logger.Warn("This node's clock differs from those of other nodes; check NTP", "ahead_of_most", ahead, "most_agree", agree)
	case !differs && c.reconciler.differs && ahead.Abs() < wrongClock/2:
		c.reconciler.differs = false
		c.opts.Logger.Info("This node's clock agrees with those of other nodes again", "ahead_of_most", ahead)
	}
}

// After a suspended machine resumes, Now is late for a second or two. So before a sample is rejected for good, call Times, which
// asks other nodes for the time.
//
// The response has the node's wall clock. If the request is not empty, the cluster's time follows, provided that it is confirmed.
// Both are in Unix microseconds.
const (
	timeMethod = "cluster.time"
	timeBytes  = 8
	// askedForTime is how many nodes are asked, and timeRequestTimeout is the time limit for their answers.
	askedForTime       = 4
	timeRequestTimeout = 500 * time.Millisecond
)

// ServeTime lets other nodes ask for the time by this node's clock. It must be called before Run.
func (c *Cluster) ServeTime() {
	c.rpc.Handle(rpc.Method{Name: timeMethod, MaxMessage: 1 << 10}, rpc.Unary(func(_ context.Context, _ rpc.Identity, request []byte) ([]byte, error) {
		response := binary.BigEndian.AppendUint64(nil, uint64(c.opts.Now().UnixMicro()))
		if now, confirmed := c.opts.Clock.Confirmed(); confirmed && len(request) > 0 {
			response = binary.BigEndian.AppendUint64(response, uint64(now.Time.UnixMicro()))
		}
		return response, nil
	}))
}

// Times asks other living nodes for the time. The true time is between the results. They are equal if most nodes agree,
// and far apart if no other node answers.
func (c *Cluster) Times(ctx context.Context) (earliest, latest time.Time) {
	list := c.askClocks(ctx, c.liveOthers())
	own := c.Now()
	ahead, silent := []time.Duration{0}, false
	for _, a := range list {
		if a.err == nil {
			ahead = append(ahead, a.wall.Now().Sub(own))
		} else {
			silent = true
		}
	}
	if len(ahead) == 1 && silent {
		return time.UnixMilli(0), time.UnixMilli(math.MaxInt64 / 2)
	}
	median, agree := judge(ahead)
	if agree {
		return own.Add(median), own.Add(median)
	}
	return own.Add(slices.Min(ahead)), own.Add(slices.Max(ahead))
}

// liveOthers returns the other members that are alive.
func (c *Cluster) liveOthers() []gossip.Member {
	return slices.DeleteFunc(c.pool.Members(), func(m gossip.Member) bool { return m.ID == c.Self() || m.State != gossip.Alive })
}

// timeResponse is the outcome of a request for a node's time.
type timeResponse struct {
	wall        wallclock.Reading
	clusterTime wallclock.Reading // only if confirmed
	confirmed   bool
	err         error
}

// askClocks asks a few of the members for their time. It shuffles the list.
func (c *Cluster) askClocks(ctx context.Context, members []gossip.Member) []timeResponse {
	ctx, cancel := context.WithTimeout(ctx, timeRequestTimeout)
	defer cancel()
	rand.Shuffle(len(members), func(i, k int) { members[i], members[k] = members[k], members[i] })

	responses := make([]timeResponse, min(len(members), askedForTime))
	var requests sync.WaitGroup
	for i := range responses {
		requests.Go(func() { responses[i] = c.askClock(ctx, rpc.Peer{ID: members[i].ID, Addr: members[i].RPCAddr}) })
	}
	requests.Wait()
	return responses
}

func (c *Cluster) askClock(ctx context.Context, to rpc.Peer) timeResponse {
	sent := time.Now()
	body, err := c.rpc.Call(ctx, to, timeMethod, []byte{1})
	trip := time.Since(sent)
	switch {
	case err != nil:
		return timeResponse{err: err}
	case trip > timeRequestTimeout: // The process was frozen, so the time is of an unknown moment.
		return timeResponse{err: context.DeadlineExceeded}
	case len(body) != timeBytes && len(body) != 2*timeBytes:
		return timeResponse{err: &rpc.Error{Code: rpc.Invalid, Text: "the time must have 8 or 16 bytes"}}
	}

	decode := func(b []byte) wallclock.Reading {
		return wallclock.Reading{Time: time.UnixMicro(int64(binary.BigEndian.Uint64(b))), At: sent.Add(trip / 2)}
	}
	r := timeResponse{wall: decode(body), confirmed: len(body) > timeBytes}
	if r.confirmed {
		r.clusterTime = decode(body[timeBytes:])
	}
	return r
}
