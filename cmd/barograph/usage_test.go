package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/usage"
)

func TestUsageOfANewMetric(t *testing.T) {
	require.Equal(t, "nothing yet; it is new", readBy(usage.Metric{New: true, Status: usage.Unknown}))
	require.Equal(t, "-", readBy(usage.Metric{New: true, Status: usage.Used}))
}
