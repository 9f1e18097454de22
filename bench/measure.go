package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

type config struct {
	targets  []target
	baseline []target // another binary of Barograph, or none
	interval time.Duration
	batch    int
	conns    int
	seed     uint64
	repeat   int
	spread   bool // for clusters: also measure push-down and a node that joins
	dir      string

	kubernetes kubernetesOptions
}

// result has the measurements of one target in one scenario.
type result struct {
	target  string
	version string

	samples, series int64
	cpu             time.Duration // of ingest
	peakRSS         int64
	written         int64
	onDisk          int64
	missing         int64           // acknowledged samples that can't be read
	queries         []time.Duration // CPU time of each query, the mean over its repeats
	answers         []queryResult
	perSecond       float64 // queries per second, of all clients
	failures        []string

	restart time.Duration // time from kill -9 to the first answer
	lost    int64         // samples acknowledged before the kill that can't be read after it
	atRisk  int64         // samples acknowledged before the kill
}

// outcome has the results of a scenario.
type outcome struct {
	scenario *scenario
	rec      *recording
	results  []*result // one for each target
}

// peers returns the results that the first target competes with. The baseline is not among them.
func (o *outcome) peers() []*result {
	return slices.DeleteFunc(slices.Clone(o.results[1:]), func(r *result) bool { return r.target == baselineName })
}

// baseline returns the result of the baseline, or nil if there is none.
func (o *outcome) baseline() *result {
	if i := slices.IndexFunc(o.results, func(r *result) bool { return r.target == baselineName }); i >= 0 {
		return o.results[i]
	}
	return nil
}

// withBaseline returns the targets of a scenario. The baseline runs right after the first, so that both find the machine in
// a similar state.
func (c *config) withBaseline() []target {
	return slices.Concat(c.targets[:1], c.baseline, c.targets[1:])
}

// encode encodes the scenario's requests.
func (c *config) encode(s *scenario) (*recording, error) {
	p := c.plan(s)
	progress("%s: encode %d series x %d scrapes", s.name, p.series, p.rounds)
	rec, err := record(c.dir, p)
	if err != nil {
		return nil, fmt.Errorf("encode requests: %w", err)
	}
	return rec, nil
}

// plan returns the scenario's plan with the settings for all scenarios.
func (c *config) plan(s *scenario) plan {
	p := s.plan
	p.interval, p.rounds = c.interval.Milliseconds(), int(s.span/c.interval)
	if s.recent {
		p.interval = recent.Milliseconds() / int64(p.rounds)
	}
	p.end, p.batch, p.conns, p.seed = s.end(time.Now()), c.batch, c.conns, c.seed
	return p
}

// measure sends the same requests to one target after another.
func (c *config) measure(ctx context.Context, s *scenario) (*outcome, error) {
	if s.flushAfter > 0 {
		return c.measureLong(ctx, s)
	}
	rec, err := c.encode(s)
	if err != nil {
		return nil, err
	}
	defer rec.file.Close()
	o := &outcome{scenario: s, rec: rec}
	for _, t := range c.withBaseline() {
		progress("%s: load %s", s.name, t.name)
		r := &result{target: t.name, version: version(ctx, t), series: rec.series}
		if err := c.measureLoad(ctx, s, t, rec, r); err != nil {
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
		if s.kill > 0 {
			progress("%s: kill -9 %s under load", s.name, t.name)
			if err := c.measureKill(ctx, s, t, rec, r); err != nil {
				return nil, fmt.Errorf("%s: kill: %w", t.name, err)
			}
		}
		o.results = append(o.results, r)
	}
	return o, nil
}

func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
}

// measureLoad loads a server, measures the size of its data, and queries it.
func (c *config) measureLoad(ctx context.Context, sc *scenario, t target, rec *recording, r *result) error {
	dir, err := c.fresh(t.name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := start(ctx, t, dir)
	if err != nil {
		return err
	}
	defer func() { s.stop() }()
	before, err := s.usage()
	if err != nil {
		return err
	}
	all, err := load(ctx, []*server{s}, rec, rec.plan.conns)
	if err != nil {
		return err
	}
	r.samples = all.samples
	if !sc.killLoaded { // What is stored later costs, too.
		if err := t.flush(ctx, s); err != nil {
			return fmt.Errorf("flush: %w", err)
		}
	}
	after, err := s.usage()
	if err != nil {
		return err
	}
	r.cpu, r.peakRSS, r.written = after.cpu-before.cpu, after.peakRSS, after.written-before.written
	if sc.killLoaded {
		s.kill()
		r.atRisk = r.samples
		s, err = c.revive(ctx, t, dir, rec, all.acked, r)
		return err
	}
	if sc.day {
		weigh, err := t.seal(ctx, s)
		if err != nil {
			return fmt.Errorf("seal: %w", err)
		}
		if r.onDisk, err = sizeOf(weigh); err != nil {
			return err
		}
	}
	if r.missing, err = missing(ctx, []*server{s}, rec, rec.perSer); err != nil {
		return fmt.Errorf("count samples: %w", err)
	}
	if len(sc.windows) > 0 { // Background compaction must not count as the cost of a query.
		if err := s.quiet(ctx); err != nil {
			return fmt.Errorf("wait for compaction: %w", err)
		}
	}
	if c.repeat > 0 {
		if err := c.askAll(ctx, s, sc, rec, r); err != nil {
			return err
		}
	}
	if sc.clients > 0 {
		r.perSecond, err = c.askTogether(ctx, s, sc, rec)
	}
	return err
}

// fresh creates a directory for a server, which has no configuration file yet.
func (c *config) fresh(name string) (string, error) {
	dir := filepath.Join(c.dir, name)
	if err := os.RemoveAll(dir + ".yml"); err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o755)
}

// missing counts the samples that should be readable but are not, by machine. It queries each metric separately, since
// count_over_time drops metric names.
func missing(ctx context.Context, holders []*server, rec *recording, want map[string]int64) (int64, error) {
	have := map[string]int64{}
	for _, fam := range families() {
		q := fmt.Sprintf(`sum by (instance) (count_over_time(%s[%dms]))`, fam.name, rec.maxt-rec.mint+1000)
		for _, s := range holders {
			got, err := askAt(ctx, s, q, rec.maxt)
			if err != nil {
				return 0, err
			}
			for instance := range want {
				for _, v := range got[key(map[string]string{"instance": instance})] {
					have[instance] += int64(v)
				}
			}
		}
	}
	missing := int64(0)
	for instance, n := range want {
		missing += max(0, n-have[instance])
	}
	return missing, nil
}

// measureKill kills a server under load, and starts it again.
func (c *config) measureKill(ctx context.Context, sc *scenario, t target, rec *recording, r *result) error {
	dir, err := c.fresh(t.name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := start(ctx, t, dir)
	if err != nil {
		return err
	}
	loadCtx, cancel := context.WithTimeout(ctx, sc.kill)
	defer cancel()
	killed := make(chan struct{})
	go func() {
		<-loadCtx.Done()
		s.kill()
		close(killed)
	}()
	// Only the kill ends the load, so that it interrupts requests.
	all, err := load(context.WithoutCancel(ctx), []*server{s}, rec, rec.plan.conns)
	if err == nil {
		cancel()
		progress("%s: the load ended before the kill", t.name)
	}
	<-killed
	r.atRisk = all.samples
	s, err = c.revive(ctx, t, dir, rec, all.acked, r)
	if s != nil {
		s.stop()
	}
	return err
}

// revive starts a killed server again, and checks that it has the acknowledged samples.
func (c *config) revive(ctx context.Context, t target, dir string, rec *recording, acked []int, r *result) (*server, error) {
	begin := time.Now()
	s, err := start(ctx, t, dir)
	if err != nil {
		return nil, err
	}
	if err := s.poll(ctx, "/api/v1/query?query=count(node_load1)&time="+seconds(rec.mint+60_000),
		func(code int, _ []byte) bool { return code == 200 }); err != nil {
		return s, err
	}
	r.restart = time.Since(begin)
	want, err := ackedSamples(rec, acked)
	if err != nil {
		return s, err
	}
	r.lost, err = missing(ctx, []*server{s}, rec, want)
	return s, err
}

// ackedSamples counts the samples of the acknowledged requests by instance.
func ackedSamples(rec *recording, acked []int) (map[string]int64, error) {
	want := map[string]int64{}
	seen := make([]int, len(acked))
	var buf []byte
	for _, q := range rec.requests {
		if seen[q.conn]++; seen[q.conn] > acked[q.conn] {
			continue
		}
		var err error
		if buf, err = rec.body(q, buf); err != nil {
			return nil, err
		}
		if err := countByInstance(want, buf); err != nil {
			return nil, err
		}
	}
	return want, nil
}
