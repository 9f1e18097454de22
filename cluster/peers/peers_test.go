package peers

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func id(n byte) placement.NodeID { return placement.NodeID{n} }

func TestAskAll(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		got := AskAll(t.Context(), []placement.NodeID{id(3), id(2), id(1)}, func(ctx context.Context, node placement.NodeID) (byte, error) {
			time.Sleep(time.Duration(node[0]) * time.Second)
			if node == id(2) {
				return 0, io.EOF
			}
			return node[0], ctx.Err()
		})
		require.Equal(t, []Response[byte]{{id(3), 3, nil}, {id(2), 0, io.EOF}, {id(1), 1, nil}}, got)
		require.Equal(t, 3*time.Second, time.Since(began), "the calls must run concurrently")
	})
}

// text is a replicated state that concatenates its commands.
type text struct{ b []byte }

func (*text) Reads([]byte) error          { return nil }
func (s *text) Snapshot() ([]byte, error) { return slices.Clone(s.b), nil }

func (s *text) Apply(command []byte) []byte {
	s.b = append(s.b, command...)
	return slices.Clone(s.b)
}

func (s *text) Restore(snapshot []byte) error {
	s.b = slices.Clone(snapshot)
	return nil
}

func TestStandalone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, name := vfs.NewMem(), strings.Repeat("long", 100)
		for _, want := range []string{"a", "aa"} { // The state survives a restart.
			s, err := OpenStandalone(StandaloneOptions{
				ID: id(1), Name: name, Dir: "raft", FS: fs, States: map[string]consensus.State{"text": &text{}}, Logger: slog.New(slog.DiscardHandler),
			})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- s.Run(ctx) }()
			result, err := s.Propose(ctx, "text", []byte("a"))
			require.NoError(t, err)
			require.Equal(t, want, string(result))
			require.Positive(t, s.Applied())

			require.True(t, IsLeader(s) && s.Alive(id(1)) && !s.Alive(id(2)))
			require.True(t, s.Placement().Holds(0, id(1)))
			require.Empty(t, Others(s))
			require.Equal(t, name, Name(s, id(1)))
			require.Equal(t, id(2).String(), Name(s, id(2)))
			_, err = s.Call(ctx, id(2), "method", nil)
			require.Equal(t, rpc.Unavailable, rpc.CodeOf(err))

			changed := s.Changed()
			require.Empty(t, s.Published("key"))
			require.NoError(t, s.Publish("key", []byte("value")))
			<-changed
			require.Equal(t, "value", string(s.Published("key")[0].Value))

			cancel()
			require.NoError(t, <-done)
			require.NoError(t, s.Close())
		}
	})
}

// connected is a node that reaches the others by real RPC.
type connected struct {
	*peerstest.Node
	transport *rpc.Transport
	addresses map[placement.NodeID]string
}

func (c *connected) Handle(m rpc.Method, h rpc.Handler) { c.transport.Handle(m, h) }

func (c *connected) Open(ctx context.Context, to placement.NodeID, method string) (rpc.ClientStream, error) {
	return c.transport.Open(ctx, rpc.Peer{ID: to, Addr: c.addresses[to]}, method)
}

func (c *connected) Call(ctx context.Context, to placement.NodeID, method string, request []byte) ([]byte, error) {
	return c.transport.Call(ctx, rpc.Peer{ID: to, Addr: c.addresses[to]}, method, request)
}

// Node 2 sends several messages, node 3 fails, node 4 runs a release without the method, and node 5 is down.
func TestGather(t *testing.T) {
	var nodes []placement.Node
	for n := range byte(5) {
		nodes = append(nodes, placement.Node{ID: id(n + 1), Name: string('1' + rune(n)), Weight: 1})
	}
	p, err := placement.Bootstrap(4, 1, nodes)
	require.NoError(t, err)
	cluster := peerstest.New(p)
	var all []*connected
	addresses := map[placement.NodeID]string{}
	for _, n := range nodes[:4] {
		transport, err := rpc.New(rpc.Options{Identity: rpc.Identity{Cluster: "test", Name: n.Name, Node: n.ID}, Listen: "127.0.0.1:0"})
		require.NoError(t, err)
		c := &connected{Node: cluster.Add(), transport: transport, addresses: addresses}
		if n.ID != id(4) {
			HandleList(c, "list", func(count int) ([]string, error) {
				if n.ID == id(3) {
					return nil, errors.New("broken")
				}
				return slices.Repeat([]string{n.Name}, count), nil
			})
			c.Handle(rpc.Method{Name: "name"}, ServeJSON(func(_ context.Context, prefix string) (string, error) {
				if n.ID == id(3) {
					return "", errors.New("broken")
				}
				return prefix + n.Name, nil
			}))
		}
		done := make(chan error, 1)
		go func() { done <- transport.Run(t.Context()) }()
		t.Cleanup(func() { require.NoError(t, <-done) })
		addr, err := transport.Addr(t.Context())
		require.NoError(t, err)
		all, addresses[n.ID] = append(all, c), addr.String()
	}
	require.Equal(t, []placement.NodeID{id(2), id(3), id(4)}, Others(all[0]))
	got, err := GatherList[string](t.Context(), all[0], "list", 2*listBatch+1)
	require.Equal(t, slices.Repeat([]string{"2"}, 2*listBatch+1), got)
	require.EqualError(t, err, "node 3 is missing from the response: invalid: broken")

	names, err := GatherJSON[string](t.Context(), all[0], "name", "node ")
	require.Equal(t, []string{"node 2"}, names)
	require.Regexp(t, `^node 3 did not respond: .*broken\nnode 4 runs an earlier release$`, err.Error())
}
