package querier_test

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
)

func TestErrorAfterASwitchOfTemporalityNamesTheMatcher(t *testing.T) {
	db := openMemoryDB(t)
	appendSamples(t, db, deltaLabels("calls_total"), deltasEvery(time.Minute))
	for _, name := range []string{"calls_total", "sent_total"} {
		appendSamples(t, db, series.FromLabels(nil, labels.FromStrings("__name__", name)), deltasEvery(time.Minute))
	}

	for _, features := range [][]string{nil, {"promql-delayed-name-removal"}} {
		e := engineOver(t, db, querier.Options{Plain: true, Features: features})
		query := func(expr string) error {
			r, err := e.Instant(t.Context(), expr, time.UnixMilli(0).Add(time.Hour), querier.QueryOptions{})
			if err == nil {
				require.Len(t, r.Value, 1, expr)
				r.Close()
			}
			return err
		}

		for _, function := range []string{"rate", "increase", "irate"} {
			for _, matcher := range []string{`__temporality__="delta"`, `__temporality__!="delta"`} {
				require.ErrorContains(t, query(function+"(calls_total[5m])"), matcher)
				require.NoError(t, query(function+"(calls_total{"+matcher+"}[5m])"))
			}
		}

		withoutDeltas := query(`rate({__name__=~".+_total", __temporality__=""}[5m])`)
		require.EqualError(t, withoutDeltas, "vector cannot contain metrics with the same labelset")
	}
}
