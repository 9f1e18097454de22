package main

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/bench/workload"
)

const (
	victoriaClusterName = "victoria-metrics"
	// victoriaReplicas is the least with which VictoriaMetrics survives the loss of a node. It has no quorum.
	victoriaReplicas = 2

	// Each process gets the share of memory that it would take by default on a machine with 4 GiB.
	barographMemory = "GOMEMLIMIT=3686MiB"
	victoriaMemory  = "-memory.allowedBytes=2458MiB"

	liveRuleInterval = 30 * time.Second
)

// deployment is a standalone node or a cluster in "bench live -kubernetes".
type deployment struct {
	target
	layout  layout
	scrapes bool // It scrapes the targets itself, and gets no remote write.

	processes []*server
	zones     map[int]string // by process ID
	receivers []*server      // of remote write
	reader    *server
	apiPrefix string

	inbound inbound
	costs   liveCosts
}

func (d *deployment) String() string {
	name := fmt.Sprintf("%s %dx%d", d.name, d.layout.nodes, d.layout.factor)
	if d.scrapes {
		name += ", scraping"
	}
	return name
}

// planDeployments returns each build in each layout, and VictoriaMetrics beside each replicated layout if withVictoria is set.
func (r liveRun) planDeployments(builds []target, layouts []layout, withVictoria bool) ([]*deployment, error) {
	var written, scraping []*deployment
	for _, l := range layouts {
		if l.factor == 0 && l != standalone {
			return nil, fmt.Errorf("invalid -clusters %dx0: use 1x0 or at least one replica", l.nodes)
		}
		for _, t := range builds {
			written = append(written, &deployment{target: t, layout: l})
			if r.scraping {
				scraping = append(scraping, &deployment{target: t, layout: l, scrapes: true})
			}
		}
		if withVictoria && min(l.nodes, l.factor) >= victoriaReplicas {
			written = append(written, &deployment{
				name: victoriaClusterName, layout: layout{nodes: l.nodes, factor: victoriaReplicas},
			})
		}
	}
	return append(written, scraping...), nil
}

// victoriaInstalled reports whether PATH has the programs of VictoriaMetrics' cluster that the run needs.
func (r liveRun) victoriaInstalled() bool {
	programs := []string{"vmstorage", "vminsert", "vmselect"}
	if r.rules {
		programs = append(programs, "vmalert")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			progress("VictoriaMetrics' cluster is left out: %v", err)
			return false
		}
	}
	return true
}

// start starts a deployment in a new directory. The caller must kill it, even after an error.
func (r *liveKubernetes) start(ctx context.Context, d *deployment, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if d.isBarograph() {
		return r.startBarograph(ctx, d, dir)
	}
	return r.startVictoria(ctx, d, dir)
}

func (r *liveKubernetes) startBarograph(ctx context.Context, d *deployment, dir string) error {
	t := d.target
	t.env = []string{barographMemory}
	if r.rules {
		t = withRules(t, r.ruleFile)
	}
	if d.scrapes {
		job, err := r.exporters.serve(&d.inbound)
		if err != nil {
			return err
		}
		t = configured(t, job)
	}

	m := &members{plain: t, layout: d.layout, zones: r.zones, dir: dir}
	defer func() { d.processes = m.nodes }()
	if err := m.start(ctx); err != nil {
		return err
	}
	d.receivers, d.reader = m.nodes, m.nodes[0]
	d.zones = spreadOverZones(r.zones, m.nodes)
	return nil
}

// startVictoria starts a vminsert in each zone, and one vmselect and vmalert.
func (r *liveKubernetes) startVictoria(ctx context.Context, d *deployment, dir string) error {
	v := &victoriaCluster{layout: d.layout, dir: dir, flags: []string{victoriaMemory}}
	defer func() { d.processes = v.nodes }()

	const deduplicate = "-dedup.minScrapeInterval=1ms" // Replication needs it.
	stores, err := v.startStorage(ctx, deduplicate)
	if err != nil {
		return err
	}
	d.binary = stores[0].cmd.Path
	d.receivers, err = v.startInsert(ctx, r.zones)
	if err != nil {
		return err
	}
	readers, err := v.startSelect(ctx, deduplicate)
	if err != nil {
		return err
	}
	d.reader, d.apiPrefix = readers[0], victoriaSelectPrefix

	var rulers []*server
	if r.rules {
		rulers, err = v.run(ctx, "vmalert", 1, func(string) []string {
			return []string{
				"-rule=" + r.ruleFile,
				"-datasource.url=http://" + d.reader.addr + victoriaSelectPrefix,
				"-remoteWrite.url=http://" + d.receivers[0].addr + victoriaInsertPrefix,
			}
		})
	}
	d.zones = spreadOverZones(r.zones, stores, d.receivers, readers, rulers)
	return err
}

// spreadOverZones assigns the processes of each group to the zones in turn, and returns the zones by process ID.
func spreadOverZones(zones int, groups ...[]*server) map[int]string {
	byPID := map[int]string{}
	for _, group := range groups {
		for i, s := range group {
			byPID[s.cmd.Process.Pid] = zoneOf(i, zones)
		}
	}
	return byPID
}

func (d *deployment) kill() {
	(&members{nodes: d.processes}).kill()
}

// counters returns the sums of the processes' own metrics, both by name and by name with labels.
func (d *deployment) counters(ctx context.Context) (map[string]float64, error) {
	sums := map[string]float64{}
	for _, s := range d.processes {
		metrics, err := s.metrics(ctx)
		if err != nil {
			return nil, err
		}
		for series, v := range metrics {
			sums[series] += v
			if name, _, hasLabels := strings.Cut(series, "{"); hasLabels {
				sums[name] += v
			}
		}
	}
	return sums, nil
}

// total returns the sum of the results of an instant query.
func (d *deployment) total(ctx context.Context, query string) (float64, error) {
	answer, err := d.reader.query(ctx, d.apiPrefix+instantPath, url.Values{"query": {query}})
	sum := 0.0
	for _, samples := range answer {
		for _, v := range samples {
			sum += v
		}
	}
	return sum, err
}

// recordingRules returns a rule file that records each rule among the queries, and the number of rules.
func recordingRules(queries []workload.Query) (file string, count int) {
	rules := slices.DeleteFunc(slices.Clone(queries), func(q workload.Query) bool { return q.Kind != workload.Rule })
	var text strings.Builder
	text.WriteString("groups:\n")
	for i, q := range rules {
		if i%perGroup == 0 {
			fmt.Fprintf(&text, "- name: group%d\n  interval: %s\n  rules:\n", i/perGroup, liveRuleInterval)
		}
		fmt.Fprintf(&text, "  - {record: \"bench:rule%d\", expr: %q}\n", i, q.Expr)
	}
	return text.String(), len(rules)
}
