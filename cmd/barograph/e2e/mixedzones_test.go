//go:build !race

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// zonedCluster is a cluster in three zones that gets remote write, and scrapes targets that name their zones.
type zonedCluster struct {
	*region
	load    *regionLoad
	targets map[string]*clockTarget // by address, which begins with the zone
}

// A cluster that forwards writes is half upgraded from an earlier release, rolled back, upgraded and finalized. At each stage it
// replicates every sample and scrapes every target. In the end, each target is scraped from its own zone.
func TestZonesAcrossReleases(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	c := newZonedCluster(t, previous)
	defer c.load.start()()
	c.requireEverything("with " + previousRelease.version())

	// The first and the last node share a zone, and forward to each other.
	firstHalf, secondHalf := c.nodes[:2], c.nodes[2:]
	c.switchNodes(firstHalf, binary)
	c.requireEverything("half upgraded")
	c.switchNodes(secondHalf, binary)
	c.requireEverything("upgraded")

	c.switchNodes(firstHalf, previous)
	c.requireEverything("half rolled back")

	c.switchNodes(firstHalf, binary)
	c.command(c.nodes[0], "finalize")
	eventually(t, time.Minute, "each target is scraped from its zone", c.scrapesWithinZones)
	c.requireEverything("finalized")
}

func newZonedCluster(t *testing.T, program string) *zonedCluster {
	const nodes, zones, targetsPerZone = 4, 3, 4
	c := &zonedCluster{region: planZones(t, nodes), targets: map[string]*clockTarget{}}
	var addresses []string
	for i := range zones * targetsPerZone {
		address := fmt.Sprintf("z%d.target%d.test:9100", i%zones, i)
		c.targets[address] = &clockTarget{began: time.Now()}
		addresses = append(addresses, address)
	}

	// The nodes reach the targets through a proxy, because they don't share targets with a loopback address.
	proxy := serveOn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.targets[r.Host].ServeHTTP(w, r) }))
	c.configure(fmt.Sprintf(`
global: {scrape_interval: 1s}
scrape_configs:
- job_name: clock
  proxy_url: http://%s
  static_configs: [{targets: [%s]}]
  relabel_configs: [{source_labels: [__address__], regex: '(z.)\..*', target_label: __zone__}]
barograph: {self_scrape: {enabled: false}}
`, proxy, strings.Join(addresses, ", ")))
	c.program = program
	c.start()

	c.load = &regionLoad{t: t, pause: 100 * time.Millisecond, patient: true}
	c.load.nodes.Store(&c.nodes)
	c.load.onClock.Store(true)
	return c
}

// switchNodes restarts some nodes with another program, one at a time.
func (c *zonedCluster) switchNodes(nodes []*regionNode, program string) {
	for _, n := range nodes {
		c.restartWith(n, program)
		eventually(c.t, time.Minute, n.name+" has caught up", c.complete)
	}
}

// requireEverything waits for new writes and new scrapes of all targets, and requires that every node returns them.
func (c *zonedCluster) requireEverything(stage string) {
	began := time.Now()
	c.load.progress(stage)
	eventually(c.t, time.Minute, stage+": both nodes of the first zone forward", func() bool {
		return c.forwards(c.nodes[0]) && c.forwards(c.nodes[3])
	})

	// A replica that can't read its streams would only get hints, and these would never be delivered.
	written := c.load.acknowledged()
	eventually(c.t, time.Minute, stage+": all replicas are complete", c.complete)
	for _, n := range c.nodes {
		written.await(c.t, n, stage)
		c.requireScrapesSince(n, began, stage)
	}
}

// requireScrapesSince waits until a node has some new samples of each scraped series, and checks their values.
func (c *zonedCluster) requireScrapesSince(n *regionNode, since time.Time, stage string) {
	const minScrapes = 3
	var scraped model.Matrix
	eventually(c.t, time.Minute, fmt.Sprintf("%s: %s has new scrapes of all targets", stage, n.name), func() bool {
		now := time.Now()
		result, warnings, _, err := newAPI(c.t, n.web).Query(c.t.Context(), fmt.Sprintf("clock_ms[%dms]", now.Sub(since).Milliseconds()+1), now)
		scraped, _ = result.(model.Matrix)
		isShort := func(s *model.SampleStream) bool { return len(s.Values) < minScrapes }
		return err == nil && len(warnings) == 0 && len(scraped) == len(c.targets)*clockSeries && !slices.ContainsFunc(scraped, isShort)
	})

	for _, s := range scraped {
		for _, sample := range s.Values {
			_, served := c.targets[string(s.Metric["instance"])].served.Load(sample.Value)
			require.True(c.t, served, "%s: %s has %s of %s, which the target never exposed", stage, n.name, sample, s.Metric)
		}
	}
}

// scrapesWithinZones reports whether each target is scraped by a node of the zone that it names.
func (c *zonedCluster) scrapesWithinZones() bool {
	var response struct {
		Data struct {
			ActiveTargets []struct {
				Node   string
				Labels struct{ Instance string }
			}
		}
	}
	if json.Unmarshal([]byte(c.text(c.nodes[0], "/api/v1/targets")), &response) != nil {
		return false
	}

	local := 0
	for _, target := range response.Data.ActiveTargets {
		zone, _, _ := strings.Cut(target.Labels.Instance, ".")
		for _, n := range c.nodes {
			if n.name == target.Node && slices.Contains(n.args, "--cluster.zone="+zone) {
				local++
			}
		}
	}
	return local == len(c.targets) && len(response.Data.ActiveTargets) == len(c.targets)
}
