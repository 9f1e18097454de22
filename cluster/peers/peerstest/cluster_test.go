package peerstest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var _ peers.Peers = (*Node)(nil)

// twoOfThree returns a cluster whose placement has a third node that has not been added.
func twoOfThree() (c *Cluster, first, second *Node) {
	c = New(&placement.Placement{Nodes: Members(3)})
	return c, c.Add(), c.Add()
}

func forAMinute(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func requireNotifies(t *testing.T, n *Node, change func()) {
	t.Helper()
	changed := n.Changed()
	change()
	select {
	case <-changed:
	default:
		t.Fatal("the node was not notified of the change")
	}
}

func TestMembership(t *testing.T) {
	c, first, second := twoOfThree()
	require.Equal(t, []placement.NodeID{ID(1)}, peers.Others(first))

	requireNotifies(t, first, func() { c.Add() })
	requireNotifies(t, first, func() { second.SetDown(true) })
	require.Equal(t, []placement.NodeID{ID(2)}, peers.Others(first))
	require.True(t, first.IsMajority(first.Alive))
	require.Empty(t, peers.Others(second))
	require.True(t, second.Alive(second.Self()))
	require.False(t, second.IsMajority(second.Alive))

	second.SetDown(false)
	require.Equal(t, []placement.NodeID{ID(1), ID(2)}, peers.Others(first))

	requireNotifies(t, first, func() { first.SetPlacement(&placement.Placement{Nodes: Members(4)}) })
	require.Len(t, first.Placement().Nodes, 4)
	require.Len(t, second.Placement().Nodes, 3)

	require.True(t, first.AllSupport(protocol.Current))
	c.SetVersion(protocol.Current - 1)
	require.False(t, first.AllSupport(protocol.Current))
	require.True(t, first.AllSupport(protocol.Current-1))
}

func TestGossip(t *testing.T) {
	_, first, second := twoOfThree()
	require.NoError(t, first.Publish("key", []byte("deleted")))
	require.NoError(t, first.Publish("key", nil))
	requireNotifies(t, first, func() { require.NoError(t, second.Publish("key", []byte("value"))) })

	second.SetDown(true)
	require.Equal(t, []gossip.Entry{{Node: ID(1), Version: 1, Key: "key", Value: []byte("value")}}, first.Published("key"))
	require.Empty(t, first.Published("other key"))

	second.Reset()
	require.Empty(t, first.Published("key"))
}

func TestRequests(t *testing.T) {
	_, first, second := twoOfThree()
	second.Handle(rpc.Method{Name: "greet"}, rpc.Unary(func(_ context.Context, from rpc.Identity, greeting []byte) ([]byte, error) {
		return fmt.Append(greeting, " ", peers.Name(second, from.Node)), nil
	}))
	second.Handle(rpc.Method{Name: "echo"}, func(_ context.Context, _ rpc.Identity, s rpc.Stream) error {
		for {
			message, err := s.Recv(nil)
			if err != nil {
				return fmt.Errorf("receive: %w", err)
			}
			require.NoError(t, s.Send(message))
		}
	})
	require.Equal(t, []string{"echo", "greet"}, second.Methods())

	response, err := first.Call(t.Context(), ID(1), "greet", []byte("hello"))
	require.NoError(t, err)
	require.Equal(t, "hello n0", string(response))

	s, err := first.Open(t.Context(), ID(1), "echo")
	require.NoError(t, err)
	messages := []string{"one", "two"}
	for _, message := range messages {
		require.NoError(t, s.Send([]byte(message)))
	}
	for _, want := range messages {
		got, err := s.Recv(nil)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	_, err = s.Recv(nil)
	require.Equal(t, &rpc.Error{Code: rpc.Internal, Text: "receive: EOF"}, err)
	require.ErrorIs(t, s.Send(nil), io.EOF)

	second.Reset()
	_, err = first.Call(t.Context(), ID(1), "greet", nil)
	require.Equal(t, rpc.NotFound, rpc.CodeOf(err))
}

func TestNodeThatIsDownDoesNotAnswer(t *testing.T) {
	for name, tc := range map[string]struct {
		fault func(caller, target *Node)
		// served is how long the handler runs, and waited how long the caller does.
		served, waited time.Duration
		want           rpc.Code
	}{
		"the target is down": {
			fault:  func(_, target *Node) { target.SetDown(true) },
			waited: time.Minute, want: rpc.Deadline,
		},
		"the caller is down": {
			fault:  func(caller, _ *Node) { caller.SetDown(true) },
			waited: time.Minute, want: rpc.Deadline,
		},
		"the target goes down": {
			fault:  func(_, target *Node) { time.AfterFunc(time.Second, func() { target.SetDown(true) }) },
			served: time.Second, waited: time.Minute, want: rpc.Deadline,
		},
		"the target restarts": {
			fault: func(_, target *Node) {
				time.AfterFunc(time.Second, func() { target.SetDown(true) })
				time.AfterFunc(5*time.Second, func() { target.SetDown(false) })
			},
			served: time.Second, waited: 5 * time.Second, want: rpc.Unavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				_, caller, target := twoOfThree()
				began := time.Now()
				var served time.Duration
				target.Handle(rpc.Method{Name: "wait"}, rpc.Unary(func(ctx context.Context, _ rpc.Identity, _ []byte) ([]byte, error) {
					<-ctx.Done()
					served = time.Since(began)
					return []byte("too late"), nil
				}))

				tc.fault(caller, target)
				_, err := caller.Call(forAMinute(t), target.Self(), "wait", nil)
				require.Equal(t, tc.want, rpc.CodeOf(err))
				require.Equal(t, tc.served, served)
				require.Equal(t, tc.waited, time.Since(began))
			})
		})
	}
}

// text is a state that concatenates its commands, and can't read an empty one.
type text struct{ all []byte }

var errEmpty = errors.New("the command is empty")

func (*text) Reads(command []byte) error {
	if len(command) == 0 {
		return errEmpty
	}
	return nil
}

func (s *text) Apply(command []byte) []byte {
	s.all = append(s.all, command...)
	return s.all
}

func TestProposals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, first, second := twoOfThree()
		c.SetState("text", &text{})
		propose := func(n *Node, command string) error {
			_, err := n.Propose(forAMinute(t), "text", []byte(command))
			return err
		}

		require.True(t, peers.IsLeader(first))
		require.NoError(t, propose(second, "a"))
		require.ErrorIs(t, propose(second, ""), errEmpty)
		_, err := second.Propose(t.Context(), "other", []byte("unknown"))
		require.ErrorContains(t, err, `no state "other"`)

		errDeposed := errors.New("leadership lost")
		c.FailNextProposal(errDeposed)
		require.ErrorIs(t, propose(first, "deposed"), errDeposed)

		c.SetQuorum(false)
		require.False(t, peers.IsLeader(first))
		require.ErrorIs(t, propose(first, "no quorum"), context.DeadlineExceeded)
		c.SetQuorum(true)

		first.SetDown(true)
		require.ErrorIs(t, propose(first, "down"), context.DeadlineExceeded)

		c.SetLeader(1)
		require.Equal(t, 1, c.Leader())
		require.True(t, peers.IsLeader(second))
		result, err := second.Propose(t.Context(), "text", []byte("b"))
		require.NoError(t, err)
		require.Equal(t, "ab", string(result))
		require.EqualValues(t, 2, second.Applied())
	})
}
