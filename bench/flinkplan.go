package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"time"
)

// flinkRun has the settings of "bench flink".
type flinkRun struct {
	targets  string
	together bool
	cpuLimit float64 // cores

	scale             float64
	instances, agents int // at scale 1
	series, groupSize int
	interval          time.Duration
	abandon           bool
	senders           int

	start, steady, restart, replace, overload time.Duration
	replaceOver, span                         time.Duration
}

func (s *settings) flinkFlags(fs *flag.FlagSet) {
	r := &s.flink
	fs.StringVar(&r.targets, "targets", "cluster", "what to measure: a list of standalone, cluster (three nodes), victoria-metrics and pushgateway (with Prometheus); peers are looked up in PATH, and ratios are relative to the first of them")
	fs.BoolVar(&r.together, "together", false, "run the targets at the same time, so that other programs disturb them equally")
	fs.Float64Var(&r.cpuLimit, "cpu-limit", 0, "cores that all processes of a target may use together, such as 0.2; 0 is no limit")

	fs.Float64Var(&r.scale, "scale", 1, "factor for -instances and -agents")
	fs.IntVar(&r.instances, "instances", 1000, "Flink TaskManagers that push at a time")
	fs.IntVar(&r.agents, "agents", 2500, "Go agents that push at a time, with 200 series each")
	fs.IntVar(&r.series, "series", 500, "series of each TaskManager")
	fs.IntVar(&r.groupSize, "group-size", 1, "TaskManagers that push to the same group, as with randomJobNameSuffix: false")
	fs.DurationVar(&r.interval, "interval", 10*time.Second, "time between the pushes of an instance")
	fs.BoolVar(&r.abandon, "abandon", false, "leave the groups of replaced instances behind, as killed ones do")
	fs.IntVar(&r.senders, "senders", 1000, "with -overload, remote-write senders that each have one request in flight")

	fs.DurationVar(&r.start, "start", 90*time.Second, "length of the first phase, in which all series are new")
	fs.DurationVar(&r.steady, "steady", 30*time.Second, "length of the phase in which nothing changes; 0 skips it")
	fs.DurationVar(&r.restart, "restart", 90*time.Second, "length of the phase that begins with a restart, of one node in a cluster; 0 skips it")
	fs.DurationVar(&r.replace, "replace", 30*time.Second, "length of the phase in which all instances are replaced; 0 skips it")
	fs.DurationVar(&r.replaceOver, "replace-over", 0, "time over which the replacements are spread; with 0, every instance is replaced at its next push")
	fs.DurationVar(&r.overload, "overload", 0, "length of a last phase, in which remote write overloads the target; 0 skips it")
	fs.DurationVar(&r.span, "for", 0, "instead of the lengths of the first four phases, their total: the restart follows its first quarter, and instances are replaced in its third")
}

// The phases of a run, in their order.
const (
	startPhase    = "start"
	steadyPhase   = "steady"
	restartPhase  = "restart"
	replacePhase  = "replace"
	overloadPhase = "overload"
)

// flinkPhase is a part of a run. Its times count from the beginning of the run.
type flinkPhase struct {
	name     string
	from, to time.Duration
}

// flinkPlan says who pushes what, and when. Each client has a slot, which its replacement takes over. The TaskManagers have the
// first slots.
type flinkPlan struct {
	flinkRun           // with instances and agents already scaled
	phases             []flinkPhase
	taskManager, agent *clientKind
}

func (r flinkRun) plan() (*flinkPlan, error) {
	r.instances = int(math.Round(r.scale * float64(r.instances)))
	r.agents = int(math.Round(r.scale * float64(r.agents)))
	if r.span > 0 {
		r.start, r.steady, r.restart, r.replace, r.replaceOver = r.span/8, r.span/8, r.span/4, r.span/2, r.span/4
	}
	if err := r.validate(); err != nil {
		return nil, err
	}

	p := &flinkPlan{flinkRun: r, taskManager: taskManagerKind(r.series), agent: agentKind()}
	var elapsed time.Duration
	add := func(name string, length time.Duration) {
		if length > 0 {
			p.phases = append(p.phases, flinkPhase{name: name, from: elapsed, to: elapsed + length})
			elapsed += length
		}
	}
	add(startPhase, r.start)
	add(steadyPhase, r.steady)
	add(restartPhase, r.restart)
	add(replacePhase, r.replace)
	add(overloadPhase, r.overload)
	return p, nil
}

func (r flinkRun) validate() error {
	replacementsFit := r.replace == 0 || r.span > 0 || r.replaceOver+r.interval <= r.replace
	switch {
	case min(r.instances, r.agents) < 0 || r.instances+r.agents == 0:
		return fmt.Errorf("invalid load of %d TaskManagers and %d agents: check -scale, -instances and -agents", r.instances, r.agents)
	case min(r.series, r.groupSize, r.senders) < 1:
		return errors.New("-series, -group-size and -senders must be at least 1")
	case r.interval <= 0 || r.start <= 0:
		return errors.New("-interval and -start must be positive")
	case min(r.steady, r.restart, r.replace, r.replaceOver, r.overload, r.span) < 0 || r.cpuLimit < 0:
		return errors.New("durations and -cpu-limit must not be negative")
	case !replacementsFit:
		return fmt.Errorf("-replace must be at least %s, since an instance is only replaced at its next push", r.replaceOver+r.interval)
	}
	return nil
}

func (p *flinkPlan) clients() int { return p.instances + p.agents }

func (p *flinkPlan) length() time.Duration { return p.phases[len(p.phases)-1].to }

func (p *flinkPlan) kindOf(slot int) *clientKind {
	if slot < p.instances {
		return p.taskManager
	}
	return p.agent
}

// firstPush returns the time of a slot's first push.
func (p *flinkPlan) firstPush(slot int) time.Duration { return scatter(slot, math.Phi, p.interval) }

// isReplaced reports whether a slot's first instance has been replaced at a time.
func (p *flinkPlan) isReplaced(slot int, at time.Duration) bool {
	i := slices.IndexFunc(p.phases, func(phase flinkPhase) bool { return phase.name == replacePhase })
	return i >= 0 && at >= p.phases[i].from+scatter(slot, math.Sqrt2, p.replaceOver)
}

// scatter spreads any range of slots evenly over a time, so that kinds and groups of clients are interleaved. The step must be
// irrational, and different steps give unrelated orders.
func scatter(slot int, step float64, over time.Duration) time.Duration {
	_, fraction := math.Modf(float64(slot) * step)
	return time.Duration(fraction * float64(over))
}

// pushGroup is the grouping key of a push. Flink's has no instance.
type pushGroup struct{ job, instance string }

// groupOf returns the group of an instance, and whether other instances push to it too. The replacement of the instance in a slot
// has the number slot + clients().
func (p *flinkPlan) groupOf(instance int) (group pushGroup, shared bool) {
	slot := instance % p.clients()
	switch {
	case p.kindOf(slot) == p.agent:
		return pushGroup{job: "agent", instance: pusherName(instance)}, false
	case p.groupSize > 1:
		return pushGroup{job: jobName(slot / p.groupSize)}, true
	}
	// Flink's random suffix has 32 hexadecimal digits.
	return pushGroup{job: fmt.Sprintf("flink%016x%016x", uint64(instance+1)*0x9e3779b97f4a7c15, instance)}, false
}
