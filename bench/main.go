package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run() error {
	var (
		c                   config
		barograph           string
		targetList, list    string
		clusters            string
		series, perSeries   int
		span, kill, clients time.Duration
		runs                int
		ofRules             bool
		ofVariables         bool
		r                   ruleRun
		ofScrapes, ofPushes bool
		scrapes             scrapeRun
		pushes              pushRun
		ofLive              bool
		live                liveRun
		baseline            string
		sizes               string
		scale               scaleRun
		soak                soakRun
		overload            overloadRun
		ofBackups           string
		backups             backupRun
		ofRemoteWrite       string
		remoteWrite         remoteWriteRun
	)
	flag.StringVar(&barograph, "barograph", "bin/barograph", "path of the barograph binary")
	flag.StringVar(&targetList, "targets", "barograph,prometheus,victoria-metrics", "servers to measure; prometheus and victoria-metrics are looked up in PATH")
	flag.StringVar(&list, "scenarios", "steady,million,backfill,day,labels,restart", "what to do with them; there are also kubernetes, long-windows, and hours, which takes half an hour")
	flag.StringVar(&clusters, "clusters", "", "measure clusters in place of peers, with the data of the first scenario: NODESxREPLICAS,...; with 0 replicas the nodes are of no cluster")
	flag.StringVar(&baseline, "baseline", "", "path of another barograph binary to compare with, in the scenarios, with -clusters, -soak, -overload and -remote-write=cpu")
	flag.BoolVar(&c.spread, "measure", false, "of clusters, also measure queries with push-down and without, and how shards move to a node that joins")
	flag.StringVar(&sizes, "scale", "", "measure how costs grow with the size of a cluster, in place of scenarios: NODES,...; ratios are relative to the first size")
	flag.DurationVar(&scale.span, "scale-for", 30*time.Second, "time that the load is measured, after a warm-up of the same length")
	flag.Float64Var(&scale.rate, "scale-rate", 2, "requests per second and node; lower it if the machine can't carry the largest cluster")
	flag.DurationVar(&scale.readyTimeout, "scale-ready-timeout", 2*time.Minute, "time after which a cluster is reported as not ready")
	flag.StringVar(&scale.victoria, "scale-victoria", "", "directory with the vmstorage and vminsert programs of VictoriaMetrics, to measure their cluster instead")
	flag.StringVar(&scale.profiles, "scale-profiles", "", "directory for CPU profiles of one node of each cluster, under load and idle")
	c.kubernetes.register()
	soak.register()
	overload.register()
	flag.BoolVar(&ofVariables, "variables", false, "measure what dashboards ask for their variables and with them, in place of scenarios, and also of -clusters")
	flag.BoolVar(&ofLive, "live", false, "measure a million series that arrive in real time every ten seconds, in place of scenarios, and also on -clusters")
	flag.DurationVar(&live.span, "live-for", 2*time.Minute, "time for which they are measured")
	flag.BoolVar(&ofRules, "rules", false, "measure rules on three nodes and on a Prometheus, in place of scenarios")
	flag.IntVar(&r.groups, "rules-groups", 1000, "groups of ten rules")
	flag.DurationVar(&r.interval, "rules-interval", 30*time.Second, "interval of the groups")
	flag.DurationVar(&r.span, "rules-for", 2*time.Minute, "time that rules are measured")
	flag.BoolVar(&ofScrapes, "scrapes", false, "measure scraping on a node beside a Prometheus, in place of scenarios")
	flag.IntVar(&scrapes.targets, "scrapes-targets", 300, "exporters that are scraped")
	flag.IntVar(&scrapes.series, "scrapes-series", perMachine, "series of each exporter")
	flag.DurationVar(&scrapes.interval, "scrapes-interval", 5*time.Second, "time between scrapes of an exporter")
	flag.DurationVar(&scrapes.span, "scrapes-for", time.Minute, "time that scraping is measured")
	flag.StringVar(&scrapes.prometheus, "prometheus", "", "path of the Prometheus that scrapes; default one that is built from the module that Barograph uses, without service discovery")
	flag.BoolVar(&ofPushes, "pushes", false, "measure groups that are pushed as to a Pushgateway beside the same samples by remote write, in place of scenarios")
	flag.IntVar(&pushes.groups, "pushes-groups", 10_000, "groups that are pushed")
	flag.IntVar(&pushes.series, "pushes-series", 100, "series of each group, an even number")
	flag.DurationVar(&pushes.interval, "pushes-interval", 10*time.Second, "time between pushes of a group")
	flag.DurationVar(&pushes.span, "pushes-for", time.Minute, "time that pushing is measured")
	flag.BoolVar(&pushes.reconnect, "pushes-reconnect", false, "open a connection for each push, in place of keeping them")
	flag.StringVar(&ofBackups, "backup", "", "measure backups, imports and restores in place of scenarios: a list of cpu, transfer and age")
	flag.DurationVar(&backups.every, "backup-every", roundSpan, "time between backups while their age is measured")
	flag.StringVar(&ofRemoteWrite, "remote-write", "", "measure sending by remote write in place of scenarios: a list of cpu, latency and catch-up")
	flag.DurationVar(&remoteWrite.span, "remote-write-for", 2*time.Minute, "time that the CPU usage and the latency of sending are measured")
	flag.IntVar(&runs, "runs", 1, "times that all of it is done")
	flag.IntVar(&series, "series", 0, "live series, instead of the scenario's number")
	flag.DurationVar(&span, "span", 0, "time that the samples span, instead of the scenario's")
	flag.IntVar(&perSeries, "per-series", 0, "samples of one series in a request, instead of the scenario's number")
	flag.DurationVar(&kill, "kill-after", -1, "time under load before kill -9, instead of the scenario's; 0 is never")
	flag.DurationVar(&clients, "clients-for", -1, "time that clients ask side by side, instead of the scenario's; 0 leaves them out")
	flag.DurationVar(&c.interval, "interval", 15*time.Second, "scrape interval")
	flag.IntVar(&c.batch, "batch", 2000, "samples in a request")
	flag.IntVar(&c.conns, "connections", 4, "connections that send")
	flag.Uint64Var(&c.seed, "seed", 1, "seed of the data")
	flag.IntVar(&c.repeat, "repeat", 2, "least times that each query is asked, after once to warm up; 0 asks none")
	flag.StringVar(&c.dir, "dir", "", "folder for data; default a temporary one, removed at the end")
	flag.Parse()

	chosen, err := choose(list)
	if err != nil {
		return err
	}
	for i := range chosen {
		s := &chosen[i]
		if series > 0 {
			s.plan.series = series
		}
		if perSeries > 0 {
			s.plan.perSeries = perSeries
		}
		if span > 0 {
			s.span = span
			s.windows = slices.DeleteFunc(slices.Clone(s.windows), func(w window) bool { return w.length > span })
		}
		if kill >= 0 && s.kill > 0 {
			s.kill = kill
		}
		s.killLoaded = s.killLoaded && kill != 0
		if clients >= 0 && s.clients > 0 {
			s.clients = clients
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if c.dir == "" {
		dir, err := os.MkdirTemp("", "barograph-bench-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		c.dir = dir
	}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}
	binary, err := filepath.Abs(barograph)
	if err != nil {
		return err
	}
	if sizes != "" || soak.enabled || overload.enabled || ofBackups != "" || ofRemoteWrite != "" || list == "long-windows" {
		targetList = "barograph"
	}
	if c.targets, err = targets(binary, strings.Split(targetList, ",")); err != nil {
		return err
	}
	if baseline != "" {
		if baseline, err = filepath.Abs(baseline); err != nil {
			return err
		}
		if c.baseline, err = targets(baseline, []string{"barograph"}); err != nil {
			return err
		}
		c.baseline[0].name = baselineName
	}
	if sizes != "" {
		if scale.sizes, err = parseSizes(sizes); err != nil {
			return err
		}
		if !(scale.rate >= 0.01 && scale.rate <= 1000) {
			return fmt.Errorf("invalid -scale-rate %g: must be between 0.01 and 1000", scale.rate)
		}
		return c.runScale(ctx, os.Stdout, scale)
	}
	if ofBackups != "" {
		backups.series, backups.span = series, span
		return c.runBackup(ctx, os.Stdout, ofBackups, backups)
	}
	if ofRemoteWrite != "" {
		remoteWrite.series, remoteWrite.backlog, remoteWrite.prometheus = cmp.Or(series, 100_000), cmp.Or(span, time.Hour), scrapes.prometheus
		return c.runRemoteWrite(ctx, os.Stdout, ofRemoteWrite, remoteWrite)
	}
	if soak.enabled {
		soak.series, soak.span = series, span
		return c.runSoak(ctx, os.Stdout, soak)
	}
	if overload.enabled {
		return c.runOverload(ctx, os.Stdout, overload)
	}
	if ofScrapes {
		return c.runScrapes(ctx, os.Stdout, scrapes)
	}
	if ofPushes {
		return c.runPushes(ctx, os.Stdout, pushes)
	}
	if ofRules {
		r.series = cmp.Or(series, 5000)
		return c.runRules(ctx, os.Stdout, r)
	}
	var all []layout
	if clusters != "" {
		if all, err = layouts(clusters); err != nil {
			return err
		}
	}
	if ofLive {
		live.series = cmp.Or(series, 1_000_000)
		return c.runLive(ctx, os.Stdout, all, live, runs)
	}
	if ofVariables {
		return c.runVariables(ctx, os.Stdout, all, runs)
	}
	return c.runScenarios(ctx, os.Stdout, chosen, all, runs)
}
