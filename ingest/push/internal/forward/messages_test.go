package forward

import (
	"encoding/json"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/scope"
)

func TestTheUserIsForwarded(t *testing.T) {
	u := &scope.User{Name: "a", Tenant: "t", Limits: scope.Limits{SamplesPerSecond: 5}}
	u.Scope = scope.New(labels.FromStrings("team", "a"), []*labels.Matcher{labels.MustNewMatcher(labels.MatchNotRegexp, "env", "a|b")})
	data, err := json.Marshal(requestHead{User: forwardUser(u)})
	require.NoError(t, err)

	var head requestHead
	require.NoError(t, json.Unmarshal(data, &head))
	got, err := head.User.decode(grouping.DecodeScope)
	require.NoError(t, err)
	require.Equal(t, u.Scope.Key(), got.Scope.Key())
	got.Scope = u.Scope
	require.Equal(t, u, got)
}
