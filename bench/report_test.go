package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBaselineIsNotAPeer(t *testing.T) {
	of := func(target string, cpu time.Duration) *result {
		return &result{target: target, cpu: cpu, samples: 1, queries: []time.Duration{cpu}}
	}
	o := &outcome{results: []*result{of("barograph", time.Second), of(baselineName, 2*time.Second), of("prometheus", 4*time.Second)}}
	r, ok := line{value: (*result).cpuPerSample}.row(o)
	require.True(t, ok)
	require.Equal(t, 0.25, r.ratio)
	require.Equal(t, 0.5, r.change)
	require.Equal(t, []float64{0.25}, o.queryRatios())

	o.results = o.results[:2]
	require.Empty(t, o.queryRatios())
}
