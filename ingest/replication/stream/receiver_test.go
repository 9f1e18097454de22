package stream

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// The number of streams from a node is limited, however they end.
func TestMaxStreams(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, err := NewReceiver(gathered(newFakeStore(false)), ReceiverOptions{MaxStreams: 2})
		require.NoError(t, err)
		open := func(node byte) (*pipe, <-chan error) {
			p, ended := newPipe(nil), make(chan error, 1)
			go func() { ended <- r.Serve(t.Context(), placement.NodeID{node}, end{p, 1}) }()
			require.NoError(t, end{p, 0}.Send(appendHello(nil)))
			synctest.Wait()
			return p, ended
		}
		a, aEnded := open(1)
		b, bEnded := open(1)
		_, refused := open(1)
		require.ErrorContains(t, <-refused, "the limit is 2")
		c, cEnded := open(2)
		a.sever()
		require.ErrorIs(t, <-aEnded, errCut)
		d, dEnded := open(1)
		for p, ended := range map[*pipe]<-chan error{b: bEnded, c: cEnded, d: dEnded} {
			require.NoError(t, end{p, 0}.CloseSend())
			require.NoError(t, <-ended)
		}
		require.Empty(t, r.mu.streams)
	})
}

// Frames are appended in order; those that arrive while the store is busy are batched.
func TestOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		var appended [][]int64
		store := newFakeStore(false)
		store.append = func(_ context.Context, f *frame.Frame) error {
			appended = append(appended, slices.Compact(slices.Clone(f.Times)))
			<-gate
			return nil
		}
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		var outcomes []*outcome
		for i, first := range []int{0, 50, 9, 100} { // The third shares series 9 with the first.
			o := newOutcome()
			outcomes = append(outcomes, o)
			require.NoError(t, h.sender.Send(row(first, 10, int64(i+1)), o.done))
			synctest.Wait()
		}
		gate <- struct{}{}
		require.NoError(t, outcomes[0].wait())
		close(gate)
		for _, o := range outcomes {
			require.NoError(t, o.wait())
		}
		require.Equal(t, [][]int64{{1}, {2, 3, 4}}, appended)
	})
}

// A stream ends with its context, even if the store does not answer.
func TestEndsWithoutTheStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		store := newFakeStore(false)
		store.append = func(context.Context, *frame.Frame) error { <-gate; return nil }
		r, err := NewReceiver(gathered(store), ReceiverOptions{InFlightBytes: minFlown})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		p, ended := newPipe(nil), make(chan error, 1)
		defer context.AfterFunc(ctx, p.sever)()
		go func() { ended <- r.Serve(ctx, testNode, end{p, 1}) }()
		peer := end{p, 0}
		require.NoError(t, peer.Send(appendHello(nil)))
		for i := range uint64(3) {
			require.NoError(t, peer.Send(alone(t, i+1, row(0, 3, 1))))
		}
		synctest.Wait()
		cancel()
		require.Error(t, <-ended)
		close(gate)
		time.Sleep(time.Second) // Frames that were handed over are appended nevertheless.
	})
}

// A duplicated connection delivers everything twice, which does no harm.
func TestDuplicatedConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(true)
		second := newPipe(nil)
		ended := make(chan error, 1)
		go func() { // Discard the answers.
			for {
				if _, err := (end{second, 0}).Recv(nil); err != nil {
					return
				}
			}
		}()
		fault := func(_, way int, msg []byte) bool {
			if way == 0 {
				require.NoError(t, end{second, 0}.Send(msg))
			}
			return true
		}
		h := start(t, Options{}, ReceiverOptions{}, store, fault)
		go func() { ended <- h.receiver.Serve(t.Context(), testNode, end{second, 1}) }()
		clock := int64(1)
		rnd := newRand(4)
		for range 30 {
			h.send(t, randomFrame(rnd, 30, &clock))
		}
		h.done.Wait()
		require.Empty(t, h.outcome.errs)
		require.NoError(t, end{second, 0}.CloseSend())
		require.NoError(t, <-ended)
		h.check(t, store)
		require.Len(t, h.connections(), 1)
	})
}

// Nothing more is read from a peer that does not read its answers, so its pending data is limited.
func TestUnreadAnswers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, err := NewReceiver(gathered(newFakeStore(false)), ReceiverOptions{})
		require.NoError(t, err)
		p, ended := newPipe(nil), make(chan error, 1)
		go func() { ended <- r.Serve(t.Context(), testNode, end{p, 1}) }()
		peer := end{p, 0}
		require.NoError(t, peer.Send(appendHello(nil)))
		sent := make(chan int, 1)
		go func() {
			n := 0
			for ; n < 10_000; n++ {
				if peer.Send(alone(t, uint64(n+1), &frame.Frame{})) != nil {
					break
				}
			}
			sent <- n
		}()
		synctest.Wait()
		p.sever()
		require.Less(t, <-sent, 2*maxQueuedAcks)
		require.Error(t, <-ended)
	})
}

// A frame that would take much more memory than those of a sender ends the stream.
func TestLargeRest(t *testing.T) {
	r, err := NewReceiver(gathered(newFakeStore(false)), ReceiverOptions{})
	require.NoError(t, err)
	p := newPipe(nil)
	peer := end{p, 0}
	require.NoError(t, peer.Send(appendHello(nil)))
	rest := frame.AppendEncode(nil, &frame.Frame{Metadata: []frame.Metadata{{Help: strings.Repeat("x", maxRest)}}})
	require.NoError(t, peer.Send(plainFormat.appendFrame(begin(nil, kindFrames, nodeStatus{}), 1, rest, &frame.Frame{}, nil)))
	require.ErrorIs(t, r.Serve(t.Context(), testNode, end{p, 1}), errProtocol)
}

// A stream that ends regularly has all its frames answered first.
func TestEndInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(false)
		gate := make(chan struct{})
		store.append = func(context.Context, *frame.Frame) error { <-gate; return nil }
		r, err := NewReceiver(gathered(store), ReceiverOptions{})
		require.NoError(t, err)
		p, ended := newPipe(nil), make(chan error, 1)
		go func() { ended <- r.Serve(t.Context(), testNode, end{p, 1}) }()
		peer := end{p, 0}
		require.NoError(t, peer.Send(appendHello(nil)))
		require.NoError(t, peer.Send(alone(t, 1, row(0, 3, 1))))
		require.NoError(t, peer.CloseSend())
		synctest.Wait()
		close(gate)
		require.NoError(t, <-ended)
		msg, err := peer.Recv(nil)
		require.NoError(t, err)
		refs, err := readWelcome(msg)
		require.NoError(t, err)
		require.EqualValues(t, maxRefs, refs)
		msg, err = peer.Recv(nil)
		require.NoError(t, err)
		acks, err := readAcks(nil, msg)
		require.NoError(t, err)
		require.Equal(t, []ack{{seq: 1}}, acks)
		_, err = peer.Recv(nil)
		require.ErrorIs(t, err, io.EOF)
	})
}
