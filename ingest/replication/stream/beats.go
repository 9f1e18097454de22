package stream

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	// beatEvery is the heartbeat interval. A node that was not heard for a second is suspected, and a process may be
	// suspended for a fifth of a second, or a packet be lost.
	beatEvery = 450 * time.Millisecond
	// turn is added for the node that sent the last heartbeat.
	turn = 100 * time.Millisecond
	// jitter is a random addition: without it two nodes that send at the same moment would do so again.
	jitter = 20 * time.Millisecond
	// maxStopped is the maximum number of goodbyes that are remembered. A node whose goodbye is ignored counts as crashed.
	maxStopped = 256
)

// Beats exchanges heartbeats with other nodes. A heartbeat says that the node is alive, whether it has buffered frames for
// the other one, and which placement it writes with. Messages with frames include this status. If there are none for a
// while, a sender sends a heartbeat, which is answered immediately.
//
//	a's sender ── beat ──► b's receiver      the answer has b's status, and carries TCP's
//	           ◄─ answer ─                   acknowledgement
//	                beatEvery
//	a's receiver ◄── beat ── b's sender      next time b sends the heartbeat, so both
//	             ─ answer ──►                connections stay in use
//
// This takes three TCP segments, which are nearly only headers, while two independent heartbeats would take four. If the
// other node does not send the next heartbeat, this one does a moment later.
//
// A node that receives a heartbeat has received all frames sent before it. An answer comes over another stream and may be
// delayed. So it counts from the time of the request, and a node answers only if its own sender is connected and has no
// frames in flight: otherwise the other node would consider itself up to date although this one is about to acknowledge
// samples that it lacks.
type Beats struct {
	epoch  func() uint64
	behind func(placement.NodeID) bool
	// leaving is set by SayGoodbye.
	leaving atomic.Bool
	mu      struct {
		sync.Mutex
		pairs map[placement.NodeID]*pair
		// goodbyes has the goodbye of each node that has not connected since.
		goodbyes map[placement.NodeID]peers.Heartbeat
		stopped  []placement.NodeID // the keys of goodbyes; replaced, never modified
		// lastHeard is the time of each node's last status. It outlives the streams.
		lastHeard map[placement.NodeID]time.Time
	}
}

// NewBeats returns the Beats of a node. epoch returns the epoch of the placement used for writes, which only grows; behind
// reports whether frames for a node are buffered in the outbox.
func NewBeats(epoch func() uint64, behind func(placement.NodeID) bool) *Beats {
	b := &Beats{epoch: epoch, behind: behind}
	b.mu.pairs, b.mu.goodbyes = map[placement.NodeID]*pair{}, map[placement.NodeID]peers.Heartbeat{}
	b.mu.lastHeard = map[placement.NodeID]time.Time{}
	return b
}

// SayGoodbye makes each Sender say goodbye when it ends. The node must not acknowledge writes any more, its outbox must be
// empty, and all nodes must support protocol version 7.
func (b *Beats) SayGoodbye() { b.leaving.Store(true) }

// Unresponsive reports whether a node that used to send heartbeats has sent none for a second plus the allowance.
func (b *Beats) Unresponsive(node placement.NodeID, allowance time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	at, ok := b.mu.lastHeard[node]
	return ok && time.Since(at) > slowAfter+allowance
}

// Forget drops what is known of a node that is no longer a peer.
func (b *Beats) Forget(node placement.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.mu.lastHeard, node)
	b.dropGoodbyeLocked(node)
}

func (b *Beats) dropGoodbyeLocked(node placement.NodeID) {
	if _, ok := b.mu.goodbyes[node]; ok {
		delete(b.mu.goodbyes, node)
		b.mu.stopped = slices.Collect(maps.Keys(b.mu.goodbyes))
	}
}

// Received returns the status received over all open streams, and the goodbyes, sorted by node. If there are several for a node, those with
// Behind come last: a stream that waited for the store may just have delivered an old status.
func (b *Beats) Received() []peers.Heartbeat {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := slices.Collect(maps.Values(b.mu.goodbyes))
	for node, p := range b.mu.pairs {
		for l := range p.lines {
			if !l.at.IsZero() {
				list = append(list, peers.Heartbeat{Node: node, At: l.at, Behind: l.said.behind, Epoch: l.said.epoch, Stopped: l.said.stopped})
			}
		}
	}
	slices.SortFunc(list, func(a, b peers.Heartbeat) int {
		return cmp.Or(a.Node.Compare(b.Node), cmp.Compare(btoi(a.Behind), btoi(b.Behind)), a.At.Compare(b.At))
	})
	return list
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// pair has the state shared by the streams between this node and another.
type pair struct {
	due   time.Time // when this node must send a heartbeat, unless it sends another message before
	lines map[*line]struct{}
	// incoming is the stream that the other node has opened last.
	incoming *line
}

// line is this node's end of a stream, as far as heartbeats are concerned.
type line struct {
	*Beats
	node  placement.NodeID
	pair  *pair
	idle  func() bool // reports whether the sender has no frames in flight; nil at the receiver's end
	began time.Time
	at    time.Time // time of the last status
	said  nodeStatus
}

// nodeStatus is the status of a node.
type nodeStatus struct {
	behind, goodbye bool
	epoch           uint64
	stopped         []placement.NodeID
	// hints is set in a message whose frames are hints.
	hints bool
	// format is that of the float samples in a message with frames.
	format floatFormat
}

// join adds a stream. Call leave when it ends.
func (b *Beats) join(node placement.NodeID, idle func() bool) *line {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.mu.pairs[node]
	if p == nil {
		p = &pair{lines: map[*line]struct{}{}}
		b.mu.pairs[node] = p
	}
	l := &line{Beats: b, node: node, pair: p, idle: idle, began: time.Now()}
	p.lines[l] = struct{}{}
	if idle == nil { // The node is back, and may be about to write.
		p.incoming = l
		b.dropGoodbyeLocked(node)
	}
	return l
}

func (l *line) leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.pair.lines, l)
	if len(l.pair.lines) == 0 {
		delete(l.mu.pairs, l.node)
	}
}

// say returns the status for the sender's next message.
func (l *line) say() nodeStatus { return l.status(turn) }

// answer returns the answer to a heartbeat; ok is false if there must be none.
func (l *line) answer() (w nodeStatus, ok bool) {
	if !l.settled() {
		return w, false
	}
	return l.status(0), true
}

// settled reports whether the sender is connected and all its frames have been answered.
func (l *line) settled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for other := range l.pair.lines {
		if other.idle != nil && other.idle() {
			return true
		}
	}
	return false
}

// status returns the current status, and postpones the next heartbeat. The epoch is read first: frames that were acknowledged
// with an older placement and are buffered for the other node were buffered before.
func (l *line) status(later time.Duration) nodeStatus {
	w := nodeStatus{epoch: l.epoch()}
	w.behind = l.behind(l.node)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pair.due = time.Now().Add(beatEvery + later + rand.N(jitter))
	w.stopped = l.mu.stopped
	return w
}

// due returns how long this node can wait before its next heartbeat.
func (l *line) due() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Until(l.pair.due)
}

// clock returns the timestamp for a heartbeat, in ms, which is returned in its answer.
func (l *line) clock() uint64 { return uint64(time.Since(l.began).Milliseconds()) }

// hear records a status from the other node's sender.
func (l *line) hear(w nodeStatus) { l.hearAsOf(time.Now(), w) }

// hearAnswer records the answer to a heartbeat with timestamp asked.
func (l *line) hearAnswer(w nodeStatus, asked uint64) error {
	if asked > l.clock() {
		return protocolf("answer to a heartbeat that was not sent")
	}
	l.hearAsOf(l.began.Add(time.Duration(asked)*time.Millisecond), w)
	return nil
}

func (l *line) hearAsOf(at time.Time, w nodeStatus) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at, l.said = at, w
	if at.After(l.mu.lastHeard[l.node]) {
		l.mu.lastHeard[l.node] = at
	}
	// A goodbye on an older stream may be from the previous process.
	if w.goodbye && l.pair.incoming == l && len(l.mu.goodbyes) < maxStopped {
		l.mu.goodbyes[l.node] = peers.Heartbeat{Node: l.node, At: at, Epoch: w.epoch, Goodbye: true}
		l.mu.stopped = slices.Collect(maps.Keys(l.mu.goodbyes))
	}
}
