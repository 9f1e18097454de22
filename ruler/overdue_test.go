package ruler_test

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestGroupThatIgnoresItsTimeoutIsOverdue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const timeout = time.Minute
		f := newFleet(t, 1,
			"- {name: stuck, interval: 5s, rules: [{record: a, expr: hangs}]}\n",
			"- {name: fine, interval: 5s, rules: [{record: b, expr: always}]}\n")
		began, release := make(chan struct{}, 1), make(chan struct{})
		f.answers["always"] = always(one(1))
		f.answers["hangs"] = func(int64) (promql.Vector, error) {
			select {
			case began <- struct{}{}:
			default:
			}
			<-release
			return nil, nil
		}
		f.edit = func(o *options) { o.Timeout, o.Concurrency = timeout, 4 }
		f.startAll()

		<-began
		time.Sleep(timeout + time.Second)
		justAfterTimeout := f.nodes[0].Overdue()
		time.Sleep(10 * time.Second)
		later := f.nodes[0].Overdue()
		close(release)
		time.Sleep(time.Second)

		require.Empty(t, justAfterTimeout)
		require.Equal(t, []rules.Key{{Namespace: "rules.yml", Name: "stuck"}}, later)
		require.Empty(t, f.nodes[0].Overdue())
	})
}
