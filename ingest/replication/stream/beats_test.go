package stream

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// talker is a node with a stream to another and one from it.
type talker struct {
	*harness
	beats  *Beats
	behind atomic.Bool
	epoch  atomic.Uint64
	sent   [2]atomic.Int64 // messages over its own stream: from it, to it
	slow   atomic.Int64    // delay of the answers to it
}

// talkers returns two connected nodes. The first receives frames from testNode, which is the second.
func talkers(t *testing.T) (nodes [2]*talker) {
	ids := [2]placement.NodeID{peerNode, testNode}
	for i := range nodes {
		n := &talker{}
		n.beats = NewBeats(n.epoch.Load, func(of placement.NodeID) bool { return of == ids[1-i] && n.behind.Load() })
		nodes[i] = n
	}
	for i, n := range nodes {
		receiver, err := NewReceiver(gathered(newFakeStore(false)), ReceiverOptions{Beats: nodes[1-i].beats})
		require.NoError(t, err)
		senders, err := NewSenders(Options{Labels: labelsOf, Beats: n.beats})
		require.NoError(t, err)
		n.harness = &harness{receiver: receiver}
		n.from = ids[i]
		n.fault = func(_, way int, _ []byte) bool {
			n.sent[way].Add(1)
			if way == 1 {
				time.Sleep(time.Duration(n.slow.Load()))
			}
			return true
		}
		n.set(receiver)
		n.sender = senders.New(ids[1-i], "peer", n.open)
		n.stop = n.run()
		t.Cleanup(n.stop)
	}
	return nodes
}

// silence returns the time since the node last heard the other.
func (n *talker) silence() time.Duration {
	least := time.Hour
	for _, h := range n.beats.Received() {
		least = min(least, time.Since(h.At))
	}
	return least
}

// Two idle nodes hear each other continuously over both streams, with a minimum of messages. One stream suffices.
func TestBeats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := talkers(t)
		quiet := func(span time.Duration) {
			t.Helper()
			for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				for _, n := range nodes {
					require.LessOrEqual(t, n.silence(), beatEvery+turn+jitter)
				}
			}
		}
		synctest.Wait()
		quiet(time.Minute)
		for _, n := range nodes {
			require.InDelta(t, time.Minute/(2*beatEvery+jitter), n.sent[0].Load(), 4)
			require.InDelta(t, n.sent[0].Load(), n.sent[1].Load(), 1, "each heartbeat is answered, except for one before the other stream was open")
		}
		nodes[1].connections()[0].stalled.Store(true)
		quiet(10 * time.Second)
		nodes[0].connections()[0].stalled.Store(true)
		time.Sleep(time.Second)
		require.Greater(t, nodes[0].silence(), time.Second-beatEvery)
		time.Sleep(beatEvery)
		for _, n := range nodes {
			require.Greater(t, n.silence(), time.Second)
			n.connections()[0].sever()
		}
	})
}

// A node that does not receive the frames of another must not hear it, although the other could answer over the second
// stream: it is about to acknowledge frames that this node lacks.
func TestSilentWhileFramesWait(t *testing.T) {
	for name, lose := range map[string]func(*talker){
		"stalled": func(n *talker) { n.connections()[0].stalled.Store(true) },
		"broken":  func(n *talker) { n.set(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				nodes := talkers(t)
				time.Sleep(time.Minute)
				lose(nodes[0])
				synctest.Wait()
				began := time.Now()
				err := nodes[0].sender.Send(row(0, 5, 1), func([]frame.Rejected, error) {})
				require.True(t, err == nil || errors.Is(err, ErrDown))
				time.Sleep(3 * time.Second)
				require.GreaterOrEqual(t, nodes[1].silence(), time.Since(began))
				require.Less(t, nodes[0].silence(), time.Second, "the other stream still works")
				nodes[0].connections()[0].sever()
			})
		})
	}
}

// The answer to a heartbeat counts from the time of the request.
func TestLateAnswer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := talkers(t)
		time.Sleep(time.Minute)
		nodes[0].connections()[0].stalled.Store(true)
		nodes[1].slow.Store(int64(5 * time.Second))
		time.Sleep(time.Second)
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			require.Greater(t, nodes[1].silence(), time.Second-beatEvery)
		}
		nodes[0].connections()[0].sever()
	})
}

// Each node knows the other's status over each stream; those with buffered frames come last.
func TestWords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := talkers(t)
		time.Sleep(beatEvery / 2)
		for i, keeps := range []bool{false, true, false} {
			nodes[0].behind.Store(keeps)
			nodes[0].epoch.Store(uint64(i))
			time.Sleep(2 * (beatEvery + jitter))
			for _, h := range nodes[1].beats.Received() {
				require.Equal(t, peers.Heartbeat{Node: peerNode, At: h.At, Behind: keeps, Epoch: uint64(i)}, h)
			}
			nodes[0].behind.Store(!keeps)
			time.Sleep(beatEvery)
			heard := nodes[1].beats.Received()
			require.Len(t, heard, 2)
			require.False(t, heard[0].Behind)
			require.True(t, heard[1].Behind)
		}
		for _, h := range nodes[0].beats.Received() {
			require.Equal(t, peers.Heartbeat{Node: testNode, At: h.At}, h)
		}
		for _, n := range nodes {
			n.stop()
		}
		for _, n := range nodes {
			require.Empty(t, n.beats.Received())
		}
	})
}

// A goodbye outlasts its stream, and is passed on to other nodes until the node connects again.
func TestGoodbye(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := talkers(t)
		stays, leaves := nodes[0], nodes[1]
		third := stays.beats.join(placement.NodeID{9}, nil)
		time.Sleep(time.Second)
		leaves.epoch.Store(7)
		leaves.beats.SayGoodbye()
		leaves.stop()
		goodbye := peers.Heartbeat{Node: testNode, At: time.Now(), Epoch: 7, Goodbye: true}
		stays.stop()
		time.Sleep(time.Minute)
		require.Equal(t, []peers.Heartbeat{goodbye}, stays.beats.Received())
		require.Empty(t, leaves.beats.Received(), "the other node has stopped without one")
		require.True(t, stays.beats.Unresponsive(testNode, 0))
		require.False(t, stays.beats.Unresponsive(testNode, time.Hour))

		status, _, err := readBeat(appendBeat(nil, kindBeat, third.say(), 0), kindBeat)
		require.NoError(t, err)
		require.Equal(t, []placement.NodeID{testNode}, status.stopped)

		old := stays.beats.join(testNode, nil)
		require.Empty(t, third.say().stopped, "a new stream ends the goodbye, before any frame")
		stays.beats.join(testNode, nil)
		old.hear(nodeStatus{goodbye: true})
		require.Empty(t, third.say().stopped, "a goodbye that is read late may be from the previous process")
		require.False(t, stays.beats.Unresponsive(testNode, 0))
	})
}
