package stream

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
)

func newTestSender(t testing.TB) *Sender {
	senders, err := NewSenders(Options{Labels: labelsOf})
	require.NoError(t, err)
	return senders.New(peerNode, "peer", nil)
}

func newTestOutgoing(s *Sender) *outgoing {
	return newOutgoing(s, nil, s.opts.Beats.join(s.node, s.queue.idle), 1<<12)
}

// alone is a message with a frame that is the first of its stream.
func alone(t testing.TB, seq uint64, f *frame.Frame) []byte {
	o := newTestOutgoing(newTestSender(t))
	require.NoError(t, o.add(&item{seq: seq, frame: *f}))
	return o.msg
}

// FuzzReceiver checks that whatever a peer sends, the stream ends regularly or with an error, and valid frames before that
// are answered.
func FuzzReceiver(f *testing.F) {
	clock := int64(1)
	first, second := alone(f, 1, row(0, 3, 1)), alone(f, 2, randomFrame(newRand(1), 20, &clock))
	f.Add(appendHello(nil), first, second)
	for _, msg := range goldenMessages() {
		f.Add(appendHello(nil), msg, first)
	}
	f.Add(appendHello(nil), compactMessage(f), second)
	f.Fuzz(func(t *testing.T, hello, first, second []byte) {
		store := newFakeStore(false)
		r, err := NewReceiver(gathered(store), ReceiverOptions{MaxRefs: 1 << 12})
		require.NoError(t, err)
		p, ended := newPipe(nil), make(chan error, 1)
		go func() {
			err := r.Serve(t.Context(), testNode, end{p, 1})
			p.sever()
			ended <- err
		}()
		peer := end{p, 0}
		for _, msg := range [][]byte{hello, first, second} {
			if len(msg) > 1<<16 {
				t.Skip()
			}
			_ = peer.Send(msg)
		}
		_ = peer.CloseSend()
		for {
			msg, err := peer.Recv(nil)
			if err != nil {
				break
			}
			if _, err := readWelcome(msg); err != nil {
				if !isBeat(msg) {
					_, err = readAcks(nil, msg)
				}
				require.NoError(t, err)
			}
		}
		<-ended
		for _, status := range r.opts.Beats.Received() {
			require.True(t, status.Goodbye, "only a goodbye outlasts its stream")
		}
	})
}

// FuzzSender checks that whatever a peer answers, frames are completed at most once, and only with existing samples.
func FuzzSender(f *testing.F) {
	for _, msg := range goldenMessages() {
		f.Add(msg)
	}
	f.Add(appendAck([]byte{kindAcks}, &ack{seq: 2, rejected: []frame.Rejected{{Index: 1, Reason: frame.UnknownRef}, {Index: 4, Reason: frame.TooNew}}}))
	f.Fuzz(func(t *testing.T, msg []byte) {
		acks, err := readAcks(nil, msg)
		if err != nil {
			require.ErrorIs(t, err, errMessage)
			return
		}
		s := newTestSender(t)
		s.queue.setState(up)
		o := newTestOutgoing(s)
		done := map[int]int{}
		for i := range 3 {
			clock := int64(1)
			one := randomFrame(newRand(uint64(i)), 20, &clock)
			require.NoError(t, s.Send(one, func(rejected []frame.Rejected, err error) {
				done[i]++
				var refused *RefusedError
				require.True(t, err == nil || errors.As(err, &refused) || errors.Is(err, ErrClosed))
				for _, r := range rejected {
					require.Less(t, r.Index, elements(one))
				}
			}))
			if i < 2 { // The third frame was not sent.
				it := s.queue.take(o)
				require.NoError(t, o.add(it))
				s.queue.release(it)
			}
		}
		if err := s.queue.acked(o, acks); err != nil {
			require.ErrorIs(t, err, errProtocol)
		}
		require.Zero(t, done[2])
		for it := s.queue.take(o); it != nil; it = s.queue.take(o) {
			require.NoError(t, o.add(it))
			s.queue.release(it)
		}
		s.queue.stop(ended, ErrClosed)
		require.Equal(t, map[int]int{0: 1, 1: 1, 2: 1}, done)
	})
}
