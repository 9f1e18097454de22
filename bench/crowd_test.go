package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCrowdCountsRefusedPanels(t *testing.T) {
	d := &crowdDeployment{nodes: []*server{serverOf(t, func(w http.ResponseWriter, r *http.Request) {
		_, err := parser.NewParser(parser.Options{}).ParseExpr(r.FormValue("query"))
		assert.NoError(t, err)
		if strings.HasSuffix(r.URL.Path, "/query") {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})}}

	const people = 3
	var got responses
	d.refresh(t.Context(), time.Millisecond, people, &got)
	require.Len(t, got.good.took, people*22)
	require.Equal(t, people*4, got.failed)
}

func TestCrowdCountersNeverFall(t *testing.T) {
	pod := crowdPod(3, 4)
	require.Len(t, pod, 70)
	for _, s := range pod {
		for i := 0; i < 100 && s.level > 0; i++ {
			at := time.Unix(1_800_000_000, 0).Add(time.Duration(i) * crowdInterval)
			require.Less(t, s.at(at).v, s.at(at.Add(crowdInterval)).v)
		}
	}
}
