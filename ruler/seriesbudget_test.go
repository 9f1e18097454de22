package ruler

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
)

func TestNoUserTakesTheWholeSeriesBudget(t *testing.T) {
	budget := newSeriesBudget(1000, newMetrics(nil))
	group := func() *seriesAccount { return &seriesAccount{budget: budget} }
	a, b := &scope.User{Name: "a"}, &scope.User{Name: "b"}

	first := group()
	require.NoError(t, first.grow(a, 750))
	require.ErrorContains(t, group().grow(a, 10), "this user's recording rules")
	require.NoError(t, group().grow(b, 150))
	require.NoError(t, group().grow(nil, 100), "without an owner there is no share")
	require.EqualValues(t, 1000, testutil.ToFloat64(budget.held))

	first.close()
	require.NoError(t, group().grow(a, 10))
	require.EqualValues(t, 260, testutil.ToFloat64(budget.held))
}
