package node

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The hints for a node that was down do not make their times due for remote write again, but its other frames do.
func TestHintsAreNoWrites(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		m := newSimulationOf(t, 1, []shape{{nodes: 3, factor: 3}})
		defer m.end()
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		write := func() series.Span {
			at := time.Now().Truncate(time.Second).UnixMilli()
			w := m.nodes[0].running().do(t.Context(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(fmt.Sprintf("m 1 %d\n", at)))
			require.Equal(t, http.StatusOK, w.Code, w.Body)
			return series.Span{Mint: at, Maxt: at + 999}
		}
		away := m.nodes[2]
		m.stop(away)
		time.Sleep(5 * time.Second)
		write()

		var db *storage.DB
		var stamp changes.Stamp
		away.cfg.opened = func(opened *storage.DB) {
			var err error
			db = opened
			stamp, _, err = db.Writes(t.Context(), changes.Stamp{})
			assert.NoError(t, err)
		}
		m.start(away)
		require.True(t, m.settle("the restart"))
		require.Equal(t, 1, db.Active(), "the hint has been delivered")
		time.Sleep(5 * time.Second)
		direct := write()
		time.Sleep(time.Second)
		_, written, err := db.Writes(t.Context(), stamp)
		require.NoError(t, err)
		require.Equal(t, []series.Span{direct}, written)
	})
}

// Whether remote_write takes effect by default belongs to the cluster, and outlives the nodes that bootstrapped it.
func TestRemoteWriteDefaultOutlivesNodes(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		replace := func(createAs020 bool, want string) {
			m := newSimulationOf(t, 1, []shape{{nodes: 1, factor: 1, late: 2}}) // Of two nodes, the first would be the only voter.
			all, first := m.nodes, m.nodes[0]
			defer func() {
				m.nodes = all
				m.end()
				m.report()
			}()
			text := "remote_write: [{url: 'http://central:9090/write'}]\nbarograph: {" + quiet + "}"
			require.NoError(t, os.WriteFile(first.cfg.ConfigFile, []byte(text), 0o600))
			m.nodes, first.cfg.createAs020 = all[:1], createAs020
			m.start(first)
			require.True(t, m.settle("the first start"))
			m.stop(first)
			m.nodes = all
			m.startAll(all)
			require.True(t, m.settle("the other nodes have joined"))
			m.call(http.MethodPost, "/api/v1/cluster/drain?node="+first.name, "")
			time.Sleep(5 * time.Minute)
			m.stop(first)
			m.nodes = all[1:]
			time.Sleep(10 * time.Second)
			m.call(http.MethodPost, "/api/v1/cluster/remove?node="+first.name, "")
			for _, n := range m.nodes {
				m.stop(n)
				n.cfg.Cluster.Join = []string{net.JoinHostPort(all[1].cfg.Cluster.AdvertiseHost, "11015")}
			}
			m.startAll(m.nodes)
			require.True(t, m.settle("the first node is gone"))
			time.Sleep(10 * time.Second)
			require.Contains(t, m.call(http.MethodGet, "/api/v1/status/remote_write", ""), `"state":"`+want+`"`)
		}
		replace(true, "disabled")
		replace(false, "sending")
	})
}
