package main

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
)

func TestQueryAsksForAPartialResponse(t *testing.T) {
	var asked []string
	refusal := `{"status":"error","errorType":"unavailable","error":"region west is unavailable; ` + coverage.PartialRemedy + `"}`
	url := answering(t, http.StatusServiceUnavailable, refusal, func(r *http.Request) { asked = append(asked, r.FormValue("partial_response")) })

	code, _, errOut := do("query", "instant", "--url="+url, "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "region west is unavailable; add --partial-response")

	do("query", "range", "--url="+url, "--partial-response", "up")
	require.Equal(t, []string{"", "true"}, asked)
}
