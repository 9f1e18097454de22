package push_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// FuzzCalls sends two messages to each method that other nodes call. A group that the call does not name stays as it is.
func FuzzCalls(f *testing.F) {
	f.Add([]byte(`{"method": "PUT", "url": "/metrics/job/new", "header": {}, "length": 4, "user": {"name": "team"}}`), []byte("m 1\n"))
	f.Add([]byte(`{"method": "POST", "url": "/metrics/job/new", "length": -7}`), []byte("m 1\n"))
	f.Add([]byte(`{"search": "job", "limit": -1}`), []byte{})
	f.Add([]byte(`{"group": "AQ==", "scope": "", "limit": 5}`), []byte{})
	f.Add([]byte{1}, []byte{})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		inWorld(t, Settings{}, func(w *world) {
			const other = "/metrics/job/a5e0b7c3d1f94268"
			require.Equal(w.t, http.StatusOK, w.push(http.MethodPut, other, "kept 1\n"))
			p, state := peerstest.New(nil).Add(), lists.NewState()
			sharing, err := share.NewSharing(share.Options{Peers: p, Lists: state})
			require.NoError(w.t, err)
			NewCluster(p, sharing, state, func() bool { return false }).Accept(w.Gateway)
			sharing.Update()
			for _, method := range p.Methods() {
				s, err := p.Open(w.t.Context(), p.Self(), method)
				require.NoError(w.t, err)
				require.NoError(w.t, s.Send(first))
				require.NoError(w.t, s.Send(second))
				_, _ = s.Recv(nil) // The handler runs now, and may reject the messages.
			}
			text, err := w.Part(w.t.Context(), JSONListing)
			require.NoError(w.t, err)
			require.Contains(w.t, string(text), "kept")
		})
	})
}
