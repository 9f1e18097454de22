package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/bench/kube"
	"github.com/barograph-db/barograph/bench/workload"
)

// liveKubernetes is one run of "bench live -kubernetes".
type liveKubernetes struct {
	liveRun
	exporters   *kubeExporters
	ruleFile    string
	ruleCount   int
	deployments []*deployment
	sockets     sockets
}

func (r liveRun) validate() error {
	switch {
	case !r.kubernetes && (r.rules || r.scraping):
		return errors.New("-rules and -scraping need -kubernetes")
	case r.zones < 1:
		return fmt.Errorf("invalid -zones %d: must be at least 1", r.zones)
	case r.interval < time.Second:
		return fmt.Errorf("invalid -scrape-interval %s: must be at least 1s", r.interval)
	}
	return nil
}

// runLiveKubernetes runs all deployments side by side under the same load, and prints their costs.
func (c *config) runLiveKubernetes(ctx context.Context, out io.Writer, layouts []layout, options liveRun) error {
	dir, err := os.MkdirTemp(c.dir, "live-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	if len(layouts) == 0 {
		layouts = []layout{standalone, {nodes: 3, factor: 3}}
	}
	r := &liveKubernetes{liveRun: options, sockets: sockets{}}
	r.deployments, err = r.planDeployments(c.withBaseline(), layouts, r.victoriaInstalled())
	if err != nil {
		return err
	}
	r.prometheus, _, err = c.newPrometheus(ctx, r.prometheus)
	if err != nil {
		return err
	}
	if err := r.generate(dir, c.seed); err != nil {
		return err
	}
	defer r.exporters.stop()

	for i, d := range r.deployments {
		defer d.kill() // A shutdown would only save data that is about to be removed.
		if err := r.start(ctx, d, filepath.Join(dir, strconv.Itoa(i))); err != nil {
			return fmt.Errorf("start %s: %w", d, err)
		}
		progress("%s is at http://%s", d, d.reader.addr)
	}

	if err := r.measureIdle(ctx); err != nil {
		return err
	}
	if err := r.underLoad(ctx, dir, r.measure); err != nil {
		return err
	}
	r.printSetup(ctx, out)
	printLiveCosts(out, r.deployments)
	return r.check()
}

// generate creates the targets and the rules.
func (r *liveKubernetes) generate(dir string, seed uint64) error {
	data, err := kube.New(kube.Options{Pods: r.pods, End: time.Now(), Span: kube.MinSpan, Seed: seed})
	if err != nil {
		return err
	}
	r.exporters = newKubeExporters(data.Targets(), r.interval, r.honorTimestamps)
	if !r.rules {
		return nil
	}

	r.ruleFile, err = filepath.Abs(filepath.Join(dir, "rules.yml"))
	if err != nil {
		return err
	}
	text, count := recordingRules(workload.Builtin(data.Examples))
	r.ruleCount = count
	return os.WriteFile(r.ruleFile, []byte(text), 0o644)
}

// primeSamples is enough samples to have one of each series, even if some scrapes are late.
func (r *liveKubernetes) primeSamples() int64 { return int64(r.exporters.series) * 3 / 2 }

// underLoad calls measure while a Prometheus scrapes the targets and sends their samples. A rejected request ends it.
func (r *liveKubernetes) underLoad(ctx context.Context, dir string, measure func(context.Context) error) error {
	var delivering sync.WaitGroup
	defer delivering.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	b := newBalancer(r.deployments, r.primeSamples())
	delivering.Go(func() { cancel(b.run(ctx)) })
	front := httptest.NewServer(b)
	defer front.Close()

	job, err := r.exporters.serve(&inbound{})
	if err != nil {
		return err
	}
	agent := configured(prometheusAgent(ctx, r.prometheus), job+fmt.Sprintf("remote_write: [{url: %q}]\n", front.URL))
	r.exporters.enabled.Store(true)
	sender, err := start(ctx, agent, filepath.Join(dir, "sender"))
	if err != nil {
		return err
	}
	defer sender.kill()

	err = measure(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// newPrometheus returns the path and the name of a Prometheus: the given one, or the version whose packages Barograph
// uses, built without service discovery.
func (c *config) newPrometheus(ctx context.Context, path string) (binary, name string, err error) {
	if path != "" {
		return path, path, nil
	}
	const module = "github.com/prometheus/prometheus"
	v, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Version}}", module).Output()
	if err != nil {
		return "", "", fmt.Errorf("find the version of %s: %w", module, err)
	}
	version := strings.TrimSpace(string(v))
	progress("build prometheus %s", version)
	install := exec.CommandContext(ctx, "go", "install", "-tags", "remove_all_sd", module+"/cmd/prometheus@"+version)
	dir, err := filepath.Abs(c.dir)
	if err != nil {
		return "", "", err
	}
	install.Env = append(os.Environ(), "GOBIN="+dir)
	if text, err := install.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("%w: %.500s", err, text)
	}
	return filepath.Join(dir, "prometheus"), "prometheus " + strings.TrimPrefix(version, "v"), nil
}

// prometheusAgent returns a Prometheus that only scrapes and sends.
func prometheusAgent(ctx context.Context, binary string) target {
	t := target{name: "prometheus", binary: binary, ready: "/-/ready"}
	mode := "--agent"
	if strings.HasPrefix(version(ctx, t), "2.") {
		mode = "--enable-feature=agent"
	}
	t.args = func(data, addr string) ([]string, error) {
		return []string{mode, "--storage.agent.path=" + data, "--web.listen-address=" + addr}, nil
	}
	return t
}

// check returns an error if a deployment has not done the work that its costs are meant for.
func (r *liveKubernetes) check() error {
	// Work at the edges of the measurement may fall on either side.
	onPace := func(got, want float64) bool { return got >= 0.9*want && got <= 1.1*want }

	var errs []error
	for _, d := range r.deployments {
		c := &d.costs
		all := c.whole()
		dueSamples := float64(r.exporters.series) * ratio(all.wall, r.interval)
		if !onPace(all.samples, dueSamples) {
			errs = append(errs, fmt.Errorf("%s got %.0f samples instead of %.0f; the machine may be too busy", d, all.samples, dueSamples))
		}
		if c.completePods != float64(r.pods) {
			errs = append(errs, fmt.Errorf("%s has the samples of %.0f pods instead of %d", d, c.completePods, r.pods))
		}

		evaluated := c.increase["barograph_rule_evaluations_total"] + c.increase["vmalert_execution_total"]
		dueRules := float64(r.ruleCount) * ratio(all.wall, liveRuleInterval)
		if r.rules && !onPace(evaluated, dueRules) {
			errs = append(errs, fmt.Errorf("%s evaluated %.0f rules instead of %.0f; the machine may be too busy", d, evaluated, dueRules))
		}
		if failed := c.increase["barograph_rule_evaluation_failures_total"] + c.increase["vmalert_execution_errors_total"]; failed > 0 {
			errs = append(errs, fmt.Errorf("%s: %.0f rule evaluations failed", d, failed))
		}
	}
	return errors.Join(errs...)
}
