//go:build !race

package e2e

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// peerNodes runs standalone nodes of several releases.
type peerNodes struct {
	t   *testing.T
	dir string
}

// start starts a node, which keeps the data of the last one with its name.
func (p peerNodes) start(program, name, addr, region, settings string) *process {
	path := filepath.Join(p.dir, name)
	require.NoError(p.t, os.WriteFile(path+".yml", []byte("barograph: {self_scrape: {enabled: false}, "+settings+"}"), 0o600))
	return launch(p.t, "http://"+addr+"/-/ready", path+".log", program, "serve", "--node.name="+name, "--storage.path="+path,
		"--web.listen-address="+addr, "--cluster.region="+region, "--config.file="+path+".yml")
}

func (p peerNodes) await(addr, path string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		eventually(p.t, time.Minute, path+" has "+text, func() bool { return strings.Contains(ask(p.t, addr, path), text) })
	}
}

const problemsPath = "/api/v1/status/problems"

// A standby that would compute wrong rates gets nothing, and catches up after its upgrade.
func TestOldStandbyIsRefused(t *testing.T) {
	testenv.Long(t)
	old := release03.build(t)
	beside(t)
	nodes, primary, standby := peerNodes{t, t.TempDir()}, loopback.Address(), loopback.Address()
	nodes.start(binary, "primary", primary, "eu", "")
	write(t, primary, "m 7\n")

	follow := fmt.Sprintf("follow: {urls: ['http://%s'], every: 1s}", primary)
	refused := nodes.start(old, "aged", standby, "eu", follow)
	nodes.await(primary, problemsPath, "peer-too-old", `the standby \"aged\"`)
	const query = "/api/v1/query?query=last_over_time(m[1h])"
	require.NotContains(t, ask(t, standby, query), `"7"`)

	require.Zero(t, refused.terminate())
	nodes.start(binary, "aged", standby, "eu", follow)
	nodes.await(standby, query, `"7"`)
}

// Neither a region whose partial answers would pass for whole ones, nor such a primary, is read.
func TestOldRegionIsRefused(t *testing.T) {
	testenv.Long(t)
	old := release05.build(t)
	beside(t)
	nodes, eu, us, standby := peerNodes{t, t.TempDir()}, loopback.Address(), loopback.Address(), loopback.Address()
	// The old release reports only the first error of an outage, so it starts last.
	nodes.start(binary, "us", us, "us", fmt.Sprintf("regions: [{name: eu, urls: ['http://%s']}]", eu))
	nodes.start(old, "eu", eu, "eu", fmt.Sprintf("regions: [{name: us, urls: ['http://%s']}]", us))
	write(t, eu, "m 1\n")
	write(t, us, "m 2\n")

	query := "/api/v1/query?region=all&partial_response=true&query=" + url.QueryEscape("sum(last_over_time(m[1h]))")
	nodes.await(us, query, `"2"]`, "region eu", "too old")
	nodes.await(eu, query, `"1"]`, "region us", "too old")
	nodes.await(us, problemsPath, "peer-too-old", `the region \"eu\"`, "the region that asks from")

	nodes.start(binary, "standby", standby, "eu", fmt.Sprintf("follow: {urls: ['http://%s'], every: 1s}", eu))
	nodes.await(standby, "/api/v1/status/nodes", "too old")
	nodes.await(standby, problemsPath, eu, "too old")
}
