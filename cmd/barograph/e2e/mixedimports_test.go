//go:build !race

package e2e

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The commands of both releases import through the nodes of both. Once the upgrade is finalized, a correction that is not stored fails.
func TestImportsAcrossReleases(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)

	// With two replicas, a coordinator has to learn of some conflicts from other nodes.
	r := planRegion(t, 3, "--cluster.replication-factor=2", "--storage.retention-size=1GB")
	r.program = previous
	r.start()
	upgraded, notUpgraded := r.nodes[0], r.nodes[1]
	r.restartWith(upgraded, binary)
	eventually(t, time.Minute, "the cluster is whole", r.whole)

	for i, program := range []string{binary, previous} {
		for _, n := range []*regionNode{upgraded, notUpgraded} {
			metric := fmt.Sprint("prices_", i, "_", n.name)
			for range 2 {
				out, err := r.importPrices(program, n, metric, 500)
				require.NoError(t, err, out)
				require.Contains(t, out, fmt.Sprint("stored ", pricedSamples, " samples"))
			}
			r.requirePrices(r.nodes[2], metric, 500)
		}
	}

	for _, n := range r.nodes[1:] {
		r.restartWith(n, binary)
	}
	r.finalize()
	eventually(t, time.Minute, "the cluster is whole", r.whole)

	const metric = "prices_0_n1"
	out, err := r.importPrices(previous, upgraded, metric, 500)
	require.NoError(t, err, out)
	out, err = r.importPrices(binary, upgraded, metric, 500)
	require.NoError(t, err, out)

	out, err = r.importPrices(binary, upgraded, metric, 5)
	require.Error(t, err, out)
	require.Contains(t, out, fmt.Sprint(pricedSamples, " samples whose timestamps already have other values"))
	r.requirePrices(upgraded, metric, 500)
}

// Each of the series of importPrices has an old sample and a recent one.
const pricedSeries, pricedSamples = 30, 2 * 30

var pricedAt = time.Now().Add(-time.Hour)

func (r *region) importPrices(program string, n *regionNode, metric string, value int) (output string, _ error) {
	var text strings.Builder
	for i := range pricedSeries {
		for _, at := range []time.Time{pricedAt.AddDate(0, 0, -5), pricedAt} {
			fmt.Fprintf(&text, "%s{i=\"%d\"} %d %d\n", metric, i, value, at.UnixMilli())
		}
	}
	path := filepath.Join(r.dir, "prices.txt")
	require.NoError(r.t, os.WriteFile(path, []byte(text.String()), 0o600))

	out, err := exec.CommandContext(r.t.Context(), program, "import", "--url=http://"+n.web, path).CombinedOutput()
	return string(out), err
}

func (r *region) requirePrices(n *regionNode, metric string, value int) {
	query := "/api/v1/query?query=" + url.QueryEscape("sum(sum_over_time("+metric+"[10d]))")
	eventually(r.t, time.Minute, metric+" is stored", func() bool {
		return strings.Contains(r.text(n, query), fmt.Sprintf(`,"%d"]`, pricedSamples*value))
	})
}
