package main

import (
	"context"
	"fmt"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
)

func isEmpty(v model.Value) bool {
	switch v := v.(type) {
	case model.Vector:
		return len(v) == 0
	case model.Matrix:
		return len(v) == 0
	}
	return false
}

// explainEmpty prints why the result is empty. It prints nothing for other servers than Barograph, which can't tell.
func (q *queryParams) explainEmpty(ctx context.Context, s cli.Streams, client *apiclient.Client, when v1.Range) {
	for _, text := range cli.EmptyReasons(ctx, client, q.expr, when) {
		fmt.Fprintf(s.Err, "barograph: note: %s\n", cli.Escape(text))
	}
}
