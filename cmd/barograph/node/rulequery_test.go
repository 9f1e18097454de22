package node

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ruler"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

func TestOwnersSeeNoNodesInWriteErrors(t *testing.T) {
	cause := ingest.Errorf(ingest.StoreUnavailable, "node-7 is down")
	require.ErrorContains(t, ruleWriteError(t.Context(), cause.Reason, cause), "node-7")
	ctx := userscope.WithUser(t.Context(), &userscope.User{Name: "a", Scope: userscope.New(labels.FromStrings("team", "a"), nil)})
	var temporary *ruler.TemporaryError
	require.ErrorAs(t, ruleWriteError(ctx, cause.Reason, cause), &temporary)
	require.ErrorContains(t, temporary, cause.Reason.ID())
	require.NotContains(t, temporary.Error(), "node-7")
}
