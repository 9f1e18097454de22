package deltas

import (
	"errors"
	"testing"

	"github.com/prometheus/prometheus/util/annotations"
	"github.com/stretchr/testify/require"
)

// The info crosses nodes and regions as text, so all releases must word it alike.
func TestTextOfTheInfoIsPinned(t *testing.T) {
	const released = "PromQL info: the query reads deltas: each sample is what happened since the previous one, or in a whole window " +
		"of a downsampled histogram, and not a total. Only rate, increase and irate, applied directly to a selector, take that into account"
	require.EqualError(t, Info(), released)
	require.True(t, HasInfo(annotations.New().Add(errors.New(released))))
	require.False(t, HasInfo(annotations.New().Add(errors.New("PromQL info: something else"))))
}
