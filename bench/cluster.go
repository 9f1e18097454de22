package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// layout is the number of nodes of a cluster, and of replicas of each shard. With factor 0 the nodes form no cluster,
// and each stores only the samples that it receives.
type layout struct{ nodes, factor int }

func (s layout) String() string {
	if s.factor == 0 {
		return fmt.Sprintf("nodes on their own: %d", s.nodes)
	}
	return fmt.Sprintf("nodes: %d, replicas: %d", s.nodes, s.factor)
}

// layouts parses a list such as 1x0,3x1,3x3.
func layouts(list string) ([]layout, error) {
	var all []layout
	for text := range strings.SplitSeq(list, ",") {
		var s layout
		nodes, factor, ok := strings.Cut(text, "x")
		var err, err2 error
		s.nodes, err = strconv.Atoi(nodes)
		s.factor, err2 = strconv.Atoi(factor)
		if !ok || err != nil || err2 != nil || s.nodes < 1 || s.nodes > 16 || s.factor < 0 {
			return nil, fmt.Errorf("%q is no layout of a cluster: want NODESxREPLICAS", text)
		}
		all = append(all, s)
	}
	return all, nil
}

// clusterResult has the measurements of a cluster, summed over its nodes.
type clusterResult struct {
	name    string
	layout  layout
	samples int64
	cpu     time.Duration // of ingest
	half    time.Duration // longest time of the fastest half of the requests; most: of the fastest 99 %
	most    time.Duration
	remote  float64 // samples sent to other nodes
	wire    float64 // bytes sent between nodes during ingest
	idle    float64 // bytes per second that an idle node sends
	queries result  // only its fields queries and failures
	fetched float64 // bytes per query that the queried node received from others
	missing int64
	spread  spread
}

// runClusters measures the layouts with the data of a scenario, and prints a table of each run.
func (c *config) runClusters(ctx context.Context, out io.Writer, s *scenario, all []layout, runs int) error {
	rec, err := c.encode(s)
	if err != nil {
		return err
	}
	defer rec.file.Close()
	for range runs {
		results, err := c.measureClusters(ctx, s, all, rec)
		if err != nil {
			return err
		}
		printClusters(out, s, rec, results)
		if c.spread {
			printSpread(out, results)
		}
	}
	return nil
}

// measureClusters starts the clusters of all layouts, loads them in turns, and then queries one after another.
func (c *config) measureClusters(ctx context.Context, s *scenario, all []layout, rec *recording) (results []*clusterResult, err error) {
	dir, err := c.fresh("clusters")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var running []*members
	defer func() {
		for _, m := range running {
			m.stop()
		}
	}()
	for _, sh := range all {
		for _, t := range append(slices.Clone(c.baseline), c.targets[0]) {
			name := sh.String()
			if len(c.baseline) > 0 {
				name += ", " + t.name
			}
			progress("start %s", name)
			own := filepath.Join(dir, strconv.Itoa(len(running)))
			if err := os.Mkdir(own, 0o755); err != nil {
				return nil, err
			}
			m, err := startCluster(ctx, t, sh, own)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			running, results = append(running, m), append(results, &clusterResult{name: name, layout: sh})
		}
	}
	if err := loadClusters(ctx, running, rec, results); err != nil {
		return nil, err
	}
	for i, m := range running {
		progress("flush and ask %s", m.layout)
		if err := c.measureCluster(ctx, s, m, rec, results[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", m.layout, err)
		}
	}
	return results, nil
}

// idleFor is the time without requests, in which the traffic of idle nodes is measured.
const idleFor = 20 * time.Second

// loadClusters leaves the clusters idle for a while, and then sends all requests to each of them in turns. Work between
// a cluster's turns counts too, such as a flush, but without the CPU time of idle nodes.
func loadClusters(ctx context.Context, running []*members, rec *recording, results []*clusterResult) error {
	started, err := readAll(ctx, running)
	if err != nil {
		return err
	}
	if !pause(ctx, idleFor) {
		return ctx.Err()
	}
	rested, err := readAll(ctx, running)
	if err != nil {
		return err
	}
	progress("load all in turns")
	busy, err := loadInTurns(ctx, running, rec, results)
	if err != nil {
		return err
	}
	loaded, err := readAll(ctx, running)
	if err != nil {
		return err
	}
	for i, r := range results {
		idle, load := rested[i].since(started[i]), loaded[i].since(rested[i])
		r.idle = (idle.wire + idle.gossip) / idle.wall.Seconds() / float64(r.layout.nodes)
		r.cpu = load.cpu - time.Duration(float64(idle.cpu)*float64(load.wall-busy[i])/float64(idle.wall))
		r.wire, r.remote = load.wire, load.remote
	}
	return nil
}

// turns is the number of parts of the load. Other programs on a shared machine can change the cost of a sample by half
// from one minute to the next. With turns of less than a second, all clusters are affected equally.
const turns = 20

// loadInTurns sends a part of the requests to each cluster in turn. It returns the total time of each cluster's turns.
func loadInTurns(ctx context.Context, running []*members, rec *recording, results []*clusterResult) (busy []time.Duration, err error) {
	all, busy := make([]sent, len(running)), make([]time.Duration, len(running))
	for turn := range turns {
		part := rec.part(turn, turn+1, turns)
		for k := range running {
			i := (turn + k) % len(running) // Change the order, so that no cluster always follows the same other one.
			begin := time.Now()
			some, err := load(ctx, running[i].nodes, part, rec.plan.conns)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", running[i].layout, err)
			}
			busy[i] += time.Since(begin)
			all[i].samples, all[i].took = all[i].samples+some.samples, append(all[i].took, some.took...)
		}
	}
	for i, r := range results {
		r.samples, r.half, r.most = all[i].samples, all[i].percentile(50), all[i].percentile(99)
	}
	return busy, nil
}

// measureCluster flushes the nodes of a loaded cluster, and then queries it.
func (c *config) measureCluster(ctx context.Context, sc *scenario, m *members, rec *recording, r *clusterResult) error {
	before, err := cpuOf(m.nodes)
	if err != nil {
		return err
	}
	// Without this flush, the time of day would decide which samples are on disk.
	for _, s := range m.nodes {
		if err := c.targets[0].flush(ctx, s); err != nil {
			return fmt.Errorf("flush: %w", err)
		}
	}
	after, err := cpuOf(m.nodes)
	if err != nil {
		return err
	}
	r.cpu += after - before
	holders := m.nodes[:1]
	if m.layout.factor == 0 {
		holders = m.nodes
	}
	if r.missing, err = missing(ctx, holders, rec, rec.perSer); err != nil {
		return fmt.Errorf("count samples: %w", err)
	}
	if c.repeat > 0 {
		if err = c.askCluster(ctx, m.nodes, sc, rec, r); err != nil {
			return err
		}
	}
	if c.spread {
		err = c.measureSpread(ctx, m, rec, r)
	}
	return err
}

// members are the running nodes of a cluster. Each node has its own loopback address.
type members struct {
	plain  target
	layout layout
	zones  int // The nodes are assigned to this many zones in turn; 0 means no zones.
	dir    string
	join   []string // gossip addresses
	nodes  []*server
}

// startCluster starts a cluster whose nodes have the target plain, plus the flags for a cluster.
func startCluster(ctx context.Context, plain target, sh layout, dir string) (*members, error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	m := &members{plain: plain, layout: sh, dir: dir}
	if err := m.start(ctx); err != nil {
		m.stop()
		return nil, err
	}
	return m, nil
}

// maxJoin is the number of addresses that --cluster.join accepts.
const maxJoin = 64

// start starts all nodes and waits until they are ready. The caller must stop them, even after an error.
func (m *members) start(ctx context.Context) error {
	all := slices.Repeat([]target{m.plain}, m.layout.nodes)
	for i := range min(m.layout.nodes, m.layout.nodes*m.layout.factor) {
		var gossip string
		if all[i], gossip = m.member(i + 1); len(m.join) < maxJoin {
			m.join = append(m.join, gossip)
		}
	}
	for i, t := range all {
		s, err := launch(t, filepath.Join(m.dir, "n"+strconv.Itoa(i+1)))
		if err != nil {
			return err
		}
		m.nodes = append(m.nodes, s)
	}
	for _, s := range m.nodes { // One at a time, since polling all nodes would slow down their start.
		if err := s.awaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *members) stop() {
	for _, s := range m.nodes {
		s.stop()
	}
}

// member returns the target of the node with a number, and its gossip address. The node joins the nodes that m has when
// this is called.
func (m *members) member(number int) (t target, gossip string) {
	host := loopback.Host()
	t, gossip = m.plain, loopback.At(host)
	rpc := loopback.At(host)
	t.args = func(dir, addr string) ([]string, error) {
		args, err := m.plain.args(dir, addr)
		if m.zones > 0 {
			args = append(args, "--cluster.zone="+zoneOf(number-1, m.zones))
		}
		return append(args, "--node.name=n"+strconv.Itoa(number), "--cluster.name=bench", "--cluster.advertise-host="+host,
			"--cluster.gossip-address="+gossip, "--cluster.rpc-address="+rpc,
			"--cluster.join="+strings.Join(m.join, ","), "--cluster.bootstrap-expect="+strconv.Itoa(m.layout.nodes),
			"--cluster.replication-factor="+strconv.Itoa(m.layout.factor)), err
	}
	return t, gossip
}

func zoneOf(node, zones int) string { return "zone" + strconv.Itoa(node%zones) }

// cpuOf returns the total CPU time of the nodes so far.
func cpuOf(nodes []*server) (cpu time.Duration, err error) {
	for _, s := range nodes {
		u, err := s.usage()
		if err != nil {
			return 0, err
		}
		cpu += u.cpu
	}
	return cpu, nil
}

// reading has the counters of a cluster's nodes at one time, or their increase between two times.
type reading struct {
	at           time.Time
	wall         time.Duration // time between two readings
	cpu          time.Duration
	wire, gossip float64 // bytes sent between nodes
	remote       float64 // samples sent between nodes
}

func (r reading) since(o reading) reading {
	return reading{wall: r.at.Sub(o.at), cpu: r.cpu - o.cpu, wire: r.wire - o.wire, gossip: r.gossip - o.gossip, remote: r.remote - o.remote}
}

// readAll returns a reading of each cluster.
func readAll(ctx context.Context, running []*members) ([]reading, error) {
	all := make([]reading, len(running))
	for i, m := range running {
		cpu, err := cpuOf(m.nodes)
		if err != nil {
			return nil, err
		}
		r := reading{at: time.Now(), cpu: cpu}
		for _, s := range m.nodes {
			v, err := s.metrics(ctx)
			if err != nil {
				return nil, err
			}
			r.wire += v["barograph_rpc_sent_bytes_total"]
			r.gossip += v[`barograph_gossip_bytes_total{direction="sent",over="packets"}`] + v[`barograph_gossip_bytes_total{direction="sent",over="streams"}`]
			r.remote += v[`barograph_router_samples_total{target="remote"}`]
		}
		all[i] = r
	}
	return all, nil
}

// metrics returns the server's own metrics by name and labels.
func (s *server) metrics(ctx context.Context) (map[string]float64, error) {
	_, body, err := get(ctx, "http://"+s.addr+"/metrics")
	if err != nil {
		return nil, err
	}
	all := map[string]float64{}
	for line := range strings.Lines(string(body)) {
		line = strings.TrimSpace(line)
		name, value, found := strings.CutLast(line, " ")
		if !found || line[0] == '#' {
			continue
		}
		if all[name], err = strconv.ParseFloat(value, 64); err != nil {
			return nil, fmt.Errorf("read metrics: %w", err)
		}
	}
	return all, nil
}

// askCluster sends all queries to the first node, and measures the CPU time of all nodes.
func (c *config) askCluster(ctx context.Context, nodes []*server, sc *scenario, rec *recording, r *clusterResult) error {
	all := questions(sc, rec)
	for _, q := range all {
		if _, err := nodes[0].query(ctx, rangePath, q.form()); err != nil { // This first run also warms up the nodes.
			r.queries.failures = append(r.queries.failures, fmt.Sprintf("%s: %v", q.query, err))
		}
		one, err := c.costOf(ctx, nodes, rangePath, q.form())
		if err != nil {
			return err
		}
		r.queries.queries = append(r.queries.queries, one.cpu)
		r.fetched += one.bytes / float64(len(all))
	}
	return nil
}

// printClusters prints a line for each layout. Ratios are relative to the first line.
func printClusters(out io.Writer, s *scenario, rec *recording, results []*clusterResult) {
	fmt.Fprintf(out, "%d series, %d samples, scenario %s; CPU of all nodes together\n\n", rec.series, results[0].samples, s.name)
	fmt.Fprintln(out, "| | ingest ns/sample | × | write p50, p99 ms | wire B/sample and remote replica | idle B/s and node | query ms | × | fetched kB/query | samples missing |")
	fmt.Fprintln(out, "| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |")
	first := results[0]
	perSample := func(r *clusterResult) float64 { return float64(r.cpu) / float64(r.samples) }
	for _, r := range results {
		wire := 0.0
		if r.remote > 0 {
			wire = r.wire / r.remote
		}
		ratio := 0.0
		if m := first.queries.queryMean(); m > 0 {
			ratio = r.queries.queryMean() / m
		}
		fmt.Fprintf(out, "| %s | %.0f | %.2f | %s, %s | %.2f | %.0f | %.2f | %.2f | %.1f | %d |\n", r.name, perSample(r), perSample(r)/perSample(first),
			ms(r.half), ms(r.most), wire, r.idle, r.queries.queryMean(), ratio, r.fetched/1000, r.missing)
		for _, f := range r.queries.failures {
			fmt.Fprintf(out, "\n%s: %s\n", r.name, f)
		}
	}
}
