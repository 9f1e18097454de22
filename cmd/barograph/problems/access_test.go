package problems

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
)

func TestAccess(t *testing.T) {
	k := three()
	found := func() (all []string) {
		for _, p := range List(k) {
			if p.ID == accessDiffers.id || p.ID == accessWithoutTLS.id {
				require.Equal(t, Critical, p.Severity)
				all = append(all, p.ID+" "+p.Node)
			}
		}
		return all
	}
	nodes := k.Status.Nodes
	require.Empty(t, found())

	nodes[1].AccessControl = true
	require.Equal(t, []string{"access-differs n1", "access-differs n3", "access-without-tls "}, found())

	nodes[0].AccessControl, nodes[0].ClusterTLS, nodes[1].ClusterTLS = true, true, true
	require.Equal(t, []string{"access-differs n3"}, found())

	nodes[2].Health = "dead"
	require.Empty(t, found(), "a dead node serves nobody")

	k.Standalone, k.Status.Nodes, nodes[0].ClusterTLS = true, nodes[:1], false
	require.Empty(t, found(), "a standalone node has no RPC port")
}

// sending returns a client that has tried to write twice, some time apart.
func sending(apart time.Duration) []refused.Client {
	var clients refused.Clients
	for _, at := range []time.Time{now, now.Add(apart)} {
		clients.Record("10.0.0.7:1234", httptest.NewRequest(http.MethodPost, "/api/v1/write", nil), true, at)
	}
	return clients.Recent(now.Add(apart))
}

// Only a client with valid credentials can raise more than information, or one that a node without users turns away.
func TestRefusedWriters(t *testing.T) {
	for name, c := range map[string]struct {
		strangers, unknown, forbidden []refused.Client
		want                          []string
	}{
		"a stranger, briefly":    {sending(time.Second), nil, nil, []string{"info clients-refused n1"}},
		"a stranger, repeatedly": {sending(refused.RetryTime), nil, nil, []string{"warning writers-refused n1"}},
		"401, briefly":           {nil, sending(time.Second), nil, nil},
		"401, repeatedly":        {nil, sending(refused.RetryTime), nil, []string{"info writers-unknown n1"}},
		"403, repeatedly":        {nil, nil, sending(refused.RetryTime), []string{"warning writers-forbidden n1"}},
	} {
		n := newFakeNode(t)
		n.parts.strangers, n.parts.unknown, n.parts.forbidden = c.strangers, c.unknown, c.forbidden
		k := three()
		k.Status.Nodes[0].Conditions = n.conditions(now)
		require.Equal(t, c.want, ids(k), name)
		if c.want != nil {
			require.Contains(t, text(List(k)), "10.0.0.7", name)
		}
	}
}
