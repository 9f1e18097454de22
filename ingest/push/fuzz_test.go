package push

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// fakeStream receives some messages, and keeps those that are sent.
type fakeStream struct{ in, out [][]byte }

func (m *fakeStream) Send(b []byte) error { m.out = append(m.out, b); return nil }
func (m *fakeStream) CloseSend() error    { return nil }

func (m *fakeStream) Recv([]byte) (b []byte, _ error) {
	if len(m.in) == 0 {
		return nil, io.EOF
	}
	b, m.in = m.in[0], m.in[1:]
	return b, nil
}

// handlers is a cluster of one node that only records its methods.
type handlers struct {
	peers.Peers
	byName map[string]rpc.Handler
}

func (h handlers) Handle(m rpc.Method, serve rpc.Handler)    { h.byName[m.Name] = serve }
func (handlers) Self() placement.NodeID                      { return placement.NodeID{1} }
func (handlers) Placement() *placement.Placement             { return nil }
func (handlers) IsMajority(func(placement.NodeID) bool) bool { return true }
func (handlers) Applied() uint64                             { return 0 }
func (handlers) Publish(string, []byte) error                { return nil }

// FuzzCalls sends two messages to each method that other nodes call. A group that the call does not name stays as it is.
func FuzzCalls(f *testing.F) {
	head, err := json.Marshal(requestHead{Method: http.MethodPut, URL: "/metrics/job/new", Header: http.Header{}, Length: 4, User: &forwardedUser{Name: "team"}})
	require.NoError(f, err)
	f.Add(head, []byte("m 1\n"))
	f.Add([]byte(`{"method": "POST", "url": "/metrics/job/new", "length": -7}`), []byte("m 1\n"))
	f.Add([]byte(`{"search": "job", "limit": -1}`), []byte{})
	f.Add([]byte(`{"group": "AQ==", "scope": "", "limit": 5}`), []byte{})
	f.Add([]byte{1}, []byte{})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		inWorld(t, Settings{}, func(w *world) {
			const other = "/metrics/job/a5e0b7c3d1f94268"
			require.Equal(w.t, http.StatusOK, w.push(http.MethodPut, other, "kept 1\n"))
			p, state := handlers{byName: map[string]rpc.Handler{}}, lists.NewState()
			sharing, err := share.NewSharing(share.Options{Peers: p, Lists: state})
			require.NoError(w.t, err)
			NewCluster(p, sharing, state, func() bool { return false }).gateway.Store(w.Gateway)
			sharing.Update()
			for _, serve := range p.byName {
				_ = serve(w.t.Context(), rpc.Identity{}, &fakeStream{in: [][]byte{first, second}})
			}
			text, err := w.Part(w.t.Context(), true)
			require.NoError(w.t, err)
			require.Contains(w.t, string(text), "kept")
		})
	})
}
