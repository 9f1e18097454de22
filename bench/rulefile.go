package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// rulesOfGroup are the ten rules of each group. Four of the five recording rules query one machine, and one queries a
// quarter of the fleet. Two of the five alerting rules read recorded series of the group.
var rulesOfGroup = `
- name: TEAM
  interval: INTERVAL
  rules:
  - {record: "bench:cpu:rate5m", labels: {team: TEAM}, expr: 'sum by (job) (rate(node_cpu_seconds_total{instance="MACHINE"}[5m]))'}
  - {record: "bench:received:rate5m", labels: {team: TEAM}, expr: 'sum by (job) (rate(node_network_receive_bytes_total{cluster="CLUSTER"}[5m]))'}
  - {record: "bench:requests:rate5m", labels: {team: TEAM}, expr: 'sum by (job, le) (rate(http_request_duration_seconds_bucket{instance="MACHINE"}[5m]))'}
  - {record: "bench:written:rate5m", labels: {team: TEAM}, expr: 'sum by (job, device) (rate(node_disk_written_bytes_total{instance="MACHINE"}[5m]))'}
  - {record: "bench:io:rate5m", labels: {team: TEAM}, expr: 'sum by (job) (rate(node_disk_io_time_seconds_total{instance="MACHINE"}[5m]))'}
  - {alert: Busy, for: 1m, labels: {severity: page, team: TEAM}, annotations: {summary: "{{ $labels.job }} uses {{ $value }} CPUs"}, expr: 'bench:cpu:rate5m{team="TEAM"} > 1e12'}
  - {alert: Receives, for: 1m, labels: {severity: page, team: TEAM}, annotations: {summary: "{{ $labels.job }} receives {{ $value }} bytes"}, expr: 'bench:received:rate5m{team="TEAM"} < 0'}
  - {alert: Load, for: 1m, labels: {severity: info, team: TEAM}, annotations: {summary: "{{ $labels.instance }} has a load of {{ $value }}"}, expr: 'node_load1{instance="MACHINE"} LOADED'}
  - {alert: Sends, for: 1m, labels: {severity: page, team: TEAM}, annotations: {summary: "{{ $labels.device }} sends"}, expr: 'sum by (device) (rate(node_network_transmit_bytes_total{instance="MACHINE"}[5m])) > 1e12'}
  - {alert: Full, for: 1m, labels: {severity: page, team: TEAM}, annotations: {summary: "{{ $labels.mountpoint }} is full"}, expr: 'node_filesystem_avail_bytes{instance="MACHINE"} / node_filesystem_size_bytes{instance="MACHINE"} < 0'}
`

// perGroup is the number of rules in a group.
const perGroup = 10

// ruleFile returns a file of rule groups, each for one of the machines. In every second group one alert fires.
func ruleFile(groups int, machines int64, interval time.Duration) string {
	var out strings.Builder
	out.WriteString("groups:")
	for g := range groups {
		m := g % int(machines)
		loaded := "< 0"
		if g%2 == 0 {
			loaded = ">= 0"
		}
		out.WriteString(strings.NewReplacer(
			"TEAM", fmt.Sprintf("g%05d", g), "INTERVAL", interval.String(), "LOADED", loaded,
			"MACHINE", instanceOf(m), "CLUSTER", clusterOf(m),
		).Replace(rulesOfGroup))
	}
	return out.String()
}

// canaryGroup is a group of the canary. Its arguments are the interval in seconds and its number.
const canaryGroup = `
- name: canary-%[2]d
  interval: %[1]ds
  rules:
  - {alert: Canary, labels: {severity: page}, expr: 'bench_canary{group="%[2]d"} > 0'}`

// stormGroup is the group of the storm. Its arguments are the interval and the length of an event in seconds.
const stormGroup = `
- name: storm
  interval: %[1]ds
  rules:
  - alert: Storm
    expr: last_over_time(bench_crashing[%[2]ds]) > 0
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.namespace }}/{{ $labels.pod }} is crashing", description: "{{ $labels.container }} has restarted {{ $value }} times."}
`

// groupsPerFile keeps the files far below the limit on their size.
const groupsPerFile = 500

// ruleCluster has the servers that evaluate rules, and the folder of their files.
type ruleCluster struct {
	run      ruleRun
	nodes    []*server
	dir      string
	machines int64
}

// load writes the files, with a revision among the labels of all rules, and reloads the servers.
func (c *ruleCluster) load(revision int) error {
	text := ruleFile(c.run.groups, c.machines, c.run.interval)
	if c.run.canary {
		seconds := max(1, int(c.run.interval.Seconds()))
		for group := range canaryGroups {
			text += fmt.Sprintf(canaryGroup, seconds, group)
		}
		text += fmt.Sprintf(stormGroup, seconds, eventIntervals*seconds)
	}
	text = strings.ReplaceAll(text, "labels: {", fmt.Sprintf("labels: {revision: r%d, ", revision))

	const groupStart = "\n- name:"
	files := slices.Collect(slices.Chunk(strings.Split(text, groupStart)[1:], groupsPerFile))
	for i, groups := range files {
		content := "groups:" + groupStart + strings.Join(groups, groupStart)
		if err := os.WriteFile(filepath.Join(c.dir, fmt.Sprintf("rules%d.yml", i)), []byte(content), 0o644); err != nil {
			return err
		}
	}
	for _, s := range c.nodes {
		if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			return err
		}
	}
	return nil
}

// withRules makes a target load rule files. It adds them to the target's configuration file, or gives the target a new
// one.
func withRules(t target, glob string) target {
	return configured(t, fmt.Sprintf("rule_files: [%q]\n", filepath.ToSlash(glob)))
}

// configured returns the target with text at the end of its configuration file.
func configured(t target, text string) target {
	plain := t.args
	t.args = func(dir, addr string) ([]string, error) {
		args, err := plain(dir, addr)
		if err != nil {
			return nil, err
		}
		if flag := "--config.file=" + dir + ".yml"; !slices.Contains(args, flag) {
			args = append(args, flag)
		}
		f, err := os.OpenFile(dir+".yml", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		_, err = f.WriteString(text)
		return args, err
	}
	return t
}
