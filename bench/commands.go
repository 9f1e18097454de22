package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"time"
)

// command is a subcommand.
type command struct {
	name, summary string
	// shared are the flags of settings.sharedFlags that it reads, apart from commonFlags.
	shared []string
	// own defines the flags that no other command has. It may be nil.
	own func(*settings, *flag.FlagSet)
	run func(*settings, context.Context, io.Writer) error
}

// defaultCommand runs if the arguments select no other one.
const defaultCommand = "compare"

var commands = []*command{
	{
		name: defaultCommand, summary: "compare Barograph with other databases, or its clusters with each other, in several scenarios",
		shared: []string{
			"targets", "baseline", "scenarios", "clusters", "measure", "runs", "series", "span", "per-series", "kill-after",
			"clients-for", "interval", "batch", "connections", "seed", "repeat",
		},
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.compare(ctx, out, s.scenarioList)
		},
	},
	{
		name: "jobs", summary: "measure writes, scrapes, reads and chores of many kinds, and rank them by their cost beside the better peer",
		shared: []string{"targets", "baseline", "clusters", "runs", "seed"},
		own:    (*settings).jobsFlags,
		run:    (*settings).runJobs,
	},
	{
		name: "kubernetes", summary: "measure the rules and dashboards of a Kubernetes cluster",
		shared: []string{"targets", "baseline", "clusters", "runs", "span", "seed", "repeat"},
		own:    (*settings).kubernetesFlags,
		run:    func(s *settings, ctx context.Context, out io.Writer) error { return s.compare(ctx, out, "kubernetes") },
	},
	{
		name: "services", summary: "measure the dashboards and SLOs of services, with classic and native histograms",
		shared: []string{"targets", "baseline", "clusters", "seed", "repeat"},
		own:    (*settings).servicesFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.runServices(ctx, out, s.clusters, s.services)
		},
	},
	{
		name: "slos", summary: "measure repeated SLO rules over four weeks, joins of one namespace, and anchored and smoothed ranges",
		shared: []string{"targets", "baseline", "clusters", "span", "seed", "repeat"},
		own:    (*settings).sloFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.runSLOs(ctx, out, s.clusters, s.span, s.slos)
		},
	},
	{
		name: "long-windows", summary: "measure rules that read a month of raw samples",
		shared: []string{"baseline", "runs", "series", "span", "repeat"},
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.compare(ctx, out, "long-windows")
		},
	},
	{
		name: "live", summary: "measure a million series that arrive in real time, or the CPU, memory and traffic of clusters in zones",
		shared: []string{"targets", "baseline", "prometheus", "clusters", "runs", "series", "batch", "connections", "seed"},
		own:    (*settings).liveFlags,
		run:    (*settings).compareLive,
	},
	{
		name: "rules", summary: "measure rules on three nodes and on a Prometheus",
		shared: []string{"targets", "series", "interval", "batch", "seed"},
		own:    (*settings).ruleFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			s.rules.series = cmp.Or(s.series, 5000)
			return s.runRules(ctx, out, s.rules)
		},
	},
	{
		name: "pushes", summary: "measure groups that are pushed as to a Pushgateway, beside the same samples by remote write",
		shared: []string{"batch"},
		own:    (*settings).pushFlags,
		run:    func(s *settings, ctx context.Context, out io.Writer) error { return s.runPushes(ctx, out, s.pushes) },
	},
	{
		name: "flink", summary: "push as Flink and many agents do, to Barograph and its peers, through a restart and a redeployment",
		shared: []string{"baseline", "batch", "seed"},
		own:    (*settings).flinkFlags,
		run:    func(s *settings, ctx context.Context, out io.Writer) error { return s.runFlink(ctx, out, s.flink) },
	},
	{
		name: "remote-write", summary: "measure the latency of sending by remote write, and catching up with a backlog",
		shared: []string{"series", "span", "interval", "batch", "connections", "seed"},
		own:    (*settings).remoteWriteFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			s.remoteWrite.series = cmp.Or(s.series, 100_000)
			s.remoteWrite.backlog = cmp.Or(s.span, time.Hour)
			return s.runRemoteWrite(ctx, out, s.remoteWriteParts, s.remoteWrite)
		},
	},
	{
		name: "backup", summary: "measure backups, imports and restores",
		shared: []string{"series", "span", "interval", "batch", "connections", "seed"},
		own:    (*settings).backupFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			s.backup.series, s.backup.span = s.series, s.span
			return s.runBackup(ctx, out, s.backupParts, s.backup)
		},
	},
	{
		name: "scale", summary: "measure how costs grow with the size of a cluster",
		shared: []string{"batch", "seed"},
		own:    (*settings).scaleFlags,
		run:    (*settings).compareSizes,
	},
	{
		name: "soak", summary: "measure the peaks of CPU time and memory",
		shared: []string{"baseline", "series", "span", "interval", "batch", "seed"},
		own:    (*settings).soakFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			s.soak.series, s.soak.span = s.series, s.span
			return s.runSoak(ctx, out, s.soak)
		},
	},
	{
		name: "overload", summary: "measure clusters to which far too many senders replay a backlog",
		shared: []string{"baseline", "batch", "seed"},
		own:    (*settings).overloadFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.runOverload(ctx, out, s.overload)
		},
	},
	{
		name: "starve", summary: "starve a cluster of CPU under writes and queries, and measure whether it recovers",
		shared: []string{"baseline", "runs", "batch", "seed"},
		own:    (*settings).starveFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.runStarve(ctx, out, s.starve, s.runs)
		},
	},
	{
		name: "crowd", summary: "measure many people who open and refresh dashboards under one credential; VictoriaMetrics needs vmalert",
		shared: []string{"targets", "baseline", "clusters"},
		own:    (*settings).crowdFlags,
		run: func(s *settings, ctx context.Context, out io.Writer) error {
			return s.runCrowd(ctx, out, s.clusters, s.crowd)
		},
	},
	{
		name: "cold", summary: "count the disk reads of graphs whose samples are not in the page cache",
		shared: []string{"targets", "baseline"},
		own:    (*settings).coldFlags,
		run:    func(s *settings, ctx context.Context, out io.Writer) error { return s.runCold(ctx, out, s.cold) },
	},
	{
		name: "cores", summary: "measure how well one large query uses many cores and nodes",
		shared: []string{"baseline"},
		own:    (*settings).coresFlags,
		run:    func(s *settings, ctx context.Context, out io.Writer) error { return s.runCores(ctx, out, s.cores) },
	},
	{
		name: "aged", summary: "build a store with a long history, and measure moves, repair and other copies of it, or queries of a year",
		shared: []string{"seed"},
		own:    (*settings).agedFlags,
		run:    func(s *settings, ctx context.Context, out io.Writer) error { return s.runAged(ctx, out, s.aged) },
	},
}

// commandNamed returns nil if there is no such command.
func commandNamed(name string) *command {
	i := slices.IndexFunc(commands, func(c *command) bool { return c.name == name })
	if i < 0 {
		return nil
	}
	return commands[i]
}

// compare runs the scenarios in a comma-separated list.
func (s *settings) compare(ctx context.Context, out io.Writer, list string) error {
	chosen, err := choose(list)
	if err != nil {
		return err
	}
	for i := range chosen {
		s.override(&chosen[i])
	}
	return s.runScenarios(ctx, out, chosen, s.clusters, s.runs)
}

// override replaces the values of a scenario that flags have set.
func (s *settings) override(sc *scenario) {
	if s.series > 0 {
		sc.plan.series = s.series
	}
	if s.perSeries > 0 {
		sc.plan.perSeries = s.perSeries
	}
	if s.span > 0 {
		sc.span = s.span
		sc.windows = slices.DeleteFunc(slices.Clone(sc.windows), func(w window) bool { return w.length > s.span })
	}
	if s.killAfter >= 0 && sc.kill > 0 {
		sc.kill = s.killAfter
	}
	sc.killLoaded = sc.killLoaded && s.killAfter != 0
	if s.clientsFor >= 0 && sc.clients > 0 {
		sc.clients = s.clientsFor
	}
}

// compareLive runs the command "live".
func (s *settings) compareLive(ctx context.Context, out io.Writer) error {
	s.live.series = cmp.Or(s.series, 1_000_000)
	s.live.prometheus = s.prometheusPath
	if err := s.live.validate(); err != nil {
		return err
	}
	if !s.live.kubernetes {
		return s.runLive(ctx, out, s.clusters, s.live, s.runs)
	}

	for range s.runs {
		if err := s.runLiveKubernetes(ctx, out, s.clusters, s.live); err != nil {
			return err
		}
	}
	return nil
}

// compareSizes runs the command "scale".
func (s *settings) compareSizes(ctx context.Context, out io.Writer) (err error) {
	s.scale.sizes, err = parseSizes(s.scaleSizes)
	if err != nil {
		return err
	}
	if !(s.scale.rate >= 0.01 && s.scale.rate <= 1000) {
		return fmt.Errorf("invalid rate %g: must be between 0.01 and 1000", s.scale.rate)
	}
	return s.runScale(ctx, out, s.scale)
}
