package ruler_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func alertGroup(name string) ledger.Source {
	return ledger.Source{Namespace: "team", Name: name, YAML: fmt.Sprintf("{name: %s, interval: 10s, rules: [{alert: %[1]s, expr: x, for: 10m}]}", name)}
}

// The alerts of a restored group continue on any node, without the days since the backup.
func TestRestoreGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.answers["x"] = always(one(1))
		f.startAll()
		began := time.Now()
		backup := began.Add(-72 * time.Hour)
		for name, active := range map[string]time.Duration{"Firing": time.Hour, "Pending": 7 * time.Minute} {
			ls := labels.FromStrings("__name__", "ALERTS_FOR_STATE", "alertname", name, "instance", "a")
			require.NoError(t, f.append(t.Context(), []ruler.Sample{{Labels: ls, At: backup.UnixMilli(), Value: float64(backup.Add(-active).Unix())}}))
		}
		for i, name := range []string{"Firing", "Pending", "New", "Firing"} {
			added, err := f.nodes[2].RestoreGroup(t.Context(), alertGroup(name), backup.UnixMilli())
			require.NoError(t, err)
			require.Equal(t, i < 3, added)
		}
		f.kill(f.leader())
		fires := func(name string) time.Duration {
			for len(f.told(name)) == 0 && time.Since(began) < time.Hour {
				time.Sleep(time.Second)
			}
			return time.Since(began).Truncate(time.Minute)
		}
		require.Zero(t, fires("Firing"))
		require.Equal(t, 3*time.Minute, fires("Pending"))
		require.Equal(t, 10*time.Minute, fires("New"))
	})
}

func TestMirrorGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.startAll()
		mirror := func(prune bool, all ...ledger.Source) (got []ledger.Source) {
			require.NoError(t, f.nodes[0].MirrorGroups(t.Context(), all, prune))
			time.Sleep(time.Second)
			for _, g := range f.nodes[0].Managed("") {
				got = append(got, g.Record().Source)
			}
			return got
		}
		a, b, edited := alertGroup("A"), alertGroup("B"), alertGroup("B")
		edited.YAML += "\n"
		require.Equal(t, []ledger.Source{a, b}, mirror(true, a, b))
		require.Equal(t, []ledger.Source{a, edited}, mirror(false, edited, ledger.Source{Namespace: "team"}))
		require.Equal(t, []ledger.Source{edited}, mirror(true, edited))
	})
}
