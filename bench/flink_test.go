package main

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlinkLoadTellsLimitsFromFailures(t *testing.T) {
	l := &flinkLoad{pushes: sent{acked: make([]int, 1)}}
	l.record(0, 0, nil)
	l.record(0, 0, &pushError{status: http.StatusServiceUnavailable, text: "stopping"})
	l.record(0, 0, errors.New("connection refused"))
	require.NoError(t, l.limitErr)

	l.record(0, 0, &pushError{status: http.StatusTooManyRequests, text: "too many series"})
	require.ErrorContains(t, l.limitErr, "too many series")
	require.Equal(t, []int{1, 2, 1}, []int{l.pushes.acked[0], l.failed, l.refused})
}
