package querier

import (
	"context"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

func TestSortByLabel(t *testing.T) {
	ascending := promql.Vector{
		{Metric: labels.FromStrings("a", "1", "pod", "web-2")},
		{Metric: labels.FromStrings("a", "2", "pod", "web-2")},
		{Metric: labels.FromStrings("a", "0", "pod", "web-10")},
	}
	for name, order := range map[string][3]int{"sort_by_label": {0, 1, 2}, "sort_by_label_desc": {2, 1, 0}} {
		ctx, cancel := context.WithCancel(t.Context())
		call := &parser.Call{
			Func: parser.Functions[name],
			Args: parser.Expressions{&parser.VectorSelector{}, &parser.StringLiteral{Val: "missing"}, &parser.StringLiteral{Val: "pod"}},
		}
		makeInterruptible(ctx, call)
		sorted := func() promql.Vector {
			v, _ := promql.FunctionCalls[name]([]promql.Vector{{ascending[1], ascending[2], ascending[0]}}, nil, call.Args, nil)
			return v
		}
		require.Equal(t, promql.Vector{ascending[order[0]], ascending[order[1]], ascending[order[2]]}, sorted(), name)

		cancel()
		require.PanicsWithValue(t, promql.ErrQueryCanceled("expression evaluation"), func() { sorted() }, name)
	}
}
