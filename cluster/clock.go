package cluster

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// wrongClock is how far a clock may differ from most others before it counts as wrong.
const wrongClock = 500 * time.Millisecond

// judge returns the median of some clocks, relative to one of them, and whether most of them are close to it.
func judge(ahead []time.Duration) (median time.Duration, agree bool) {
	slices.Sort(ahead)
	n := len(ahead)
	median = (ahead[(n-1)/2] + ahead[n/2]) / 2
	same := 0
	for _, a := range ahead {
		if (a - median).Abs() < wrongClock {
			same++
		}
	}
	return median, same > n/2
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

// Now returns the time. If this node's clock is wrong, it uses the time on which most nodes agree.
func (c *Cluster) Now() time.Time { return c.opts.Now().Add(-time.Duration(c.ahead.Load())) }

// watchClock checks this node's clock, and logs once when it becomes wrong or right.
func (c *Cluster) watchClock() {
	all, agree := c.clocks()
	ahead := all[c.Self()]
	switch differs := ahead.Abs() > wrongClock; {
	case differs && !c.reconciler.differs:
		c.reconciler.differs = true
		c.opts.Logger.Warn("This node's clock differs from those of other nodes; check NTP", "ahead_of_most", ahead, "most_agree", agree)
	case !differs && c.reconciler.differs && ahead.Abs() < wrongClock/2:
		c.reconciler.differs = false
		c.opts.Logger.Info("This node's clock agrees with those of other nodes again", "ahead_of_most", ahead)
	}
	switch {
	case !c.reconciler.differs:
		c.ahead.Store(0)
	case agree: // Otherwise the previous correction remains.
		c.ahead.Store(int64(ahead))
	}
}

// After the clock is set, Now needs a second or two to compare it with the others. After a suspended machine resumes,
// its clock may be late, and the node does not notice at first. So before an action that can't be undone, call Times,
// which asks other nodes for the time.
const (
	timeMethod = "cluster.time"
	// askedForTime is how many nodes are asked, and timeRequestTimeout is the time limit for their answers.
	askedForTime       = 4
	timeRequestTimeout = 500 * time.Millisecond
)

// ServeTime lets other nodes ask for the time by this node's clock. It must be called before Run.
func (c *Cluster) ServeTime() {
	c.rpc.Handle(rpc.Method{Name: timeMethod, MaxMessage: 1 << 10}, rpc.Unary(func(context.Context, rpc.Identity, []byte) ([]byte, error) {
		return binary.BigEndian.AppendUint64(nil, uint64(c.opts.Now().UnixMicro())), nil
	}))
}

// Times asks other living nodes for the time. The true time is between the results. They are equal if most nodes agree,
// and far apart if no other node answers.
func (c *Cluster) Times(ctx context.Context) (earliest, latest time.Time) {
	ctx, cancel := context.WithTimeout(ctx, timeRequestTimeout)
	defer cancel()
	others := slices.DeleteFunc(c.pool.Members(), func(m gossip.Member) bool { return m.ID == c.Self() || m.State != gossip.Alive })
	rand.Shuffle(len(others), func(i, k int) { others[i], others[k] = others[k], others[i] })
	others = others[:min(len(others), askedForTime)]
	answers := make(chan said, len(others))
	for _, m := range others {
		go func() { answers <- c.askClock(ctx, rpc.Peer{ID: m.ID, Addr: m.RPCAddr}) }()
	}
	list := make([]said, len(others))
	for i := range others {
		list[i] = <-answers
	}
	own := c.Now()
	ahead, silent := []time.Duration{0}, false
	for _, a := range list {
		switch {
		case a.err == nil:
			ahead = append(ahead, a.now().Sub(own))
		case rpc.CodeOf(a.err) != rpc.NotFound: // Older versions do not have this method.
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

// said is the time that a node has reported, and when it did by this process' monotonic clock.
type said struct {
	time, at time.Time
	err      error
}

// now returns the present time by that node's clock. It uses the monotonic clock for the time since, so it does not
// matter if this node's clock is set.
func (s said) now() time.Time { return s.time.Add(time.Since(s.at)) }

func (c *Cluster) askClock(ctx context.Context, to rpc.Peer) said {
	sent := time.Now()
	answer, err := c.rpc.Call(ctx, to, timeMethod, nil)
	if err == nil && len(answer) != 8 {
		err = &rpc.Error{Code: rpc.Invalid, Text: "the time must have 8 bytes"}
	}
	if err != nil {
		return said{err: err}
	}
	return said{time: time.UnixMicro(int64(binary.BigEndian.Uint64(answer))), at: sent.Add(time.Since(sent) / 2)}
}
