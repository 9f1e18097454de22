package main

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlinkLoadTellsLimitsFromFailures(t *testing.T) {
	l := &flinkLoad{pushes: sent{acked: make([]int, 1)}}
	l.record(0, 0, nil)
	l.record(0, 0, errors.New("status 503: stopping"))
	require.NoError(t, l.limitErr)

	l.record(0, 0, errors.New("status 429: too many series"))
	require.ErrorContains(t, l.limitErr, "too many series")
	require.Equal(t, []int{1, 1, 1}, []int{l.pushes.acked[0], l.failed, l.refused})
}
