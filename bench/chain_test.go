package main

import (
	"testing"

	"github.com/google/pprof/profile"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/tasks"
)

func TestLongestChain(t *testing.T) {
	var p profile.Profile
	for function, samples := range map[string]int64{"runtime.gcBgMarkWorker": 10, "barograph/querier.run": 5} {
		stack := []*profile.Location{{Line: []profile.Line{{Function: &profile.Function{Name: function}}}}}
		p.Sample = append(p.Sample, &profile.Sample{Value: []int64{samples}, Location: stack})
	}
	_, hasTasks := chainShare(&p)
	require.False(t, hasTasks)

	for path, samples := range map[string]int64{
		"/slice 0": 25, "/slice 1": 10, "/slice 1/list 0": 4, "/slice 1/list 1": 6, "/slice 1/piece 0": 20, "/slice 1/piece 1": 20,
	} {
		p.Sample = append(p.Sample, &profile.Sample{Value: []int64{samples}, Label: map[string][]string{tasks.ProfileLabel: {path}}})
	}
	share, _ := chainShare(&p)
	require.InDelta(t, (5+10+6+20)/100.0, share, 1e-9)
}
