package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// pushTarget is a system that receives pushes: one server or several.
type pushTarget struct {
	name        string
	programs    []target // The first receives the pushes, and the last answers queries.
	nodes       int      // of a cluster of the first program; 0 without a cluster
	path        func(pushGroup) string
	keepsGroups bool // so that clients delete theirs
	onlyText    bool

	// These are set by start.
	processes []*meteredProcess
	receivers []*meteredProcess // those that receive pushes
}

func (t *pushTarget) isBarograph() bool { return t.programs[0].isBarograph() }

// pushTargets returns the targets in a comma-separated list. With a baseline, each layout of Barograph runs with both builds.
func (c *config) pushTargets(list string, interval time.Duration) ([]*pushTarget, error) {
	var chosen []*pushTarget
	names := strings.Split(list, ",")
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return nil, fmt.Errorf("the target %q is listed twice", name)
		}
		switch name {
		case "standalone":
			chosen = append(chosen, c.barographPushTargets(name, 0)...)
		case "cluster":
			chosen = append(chosen, c.barographPushTargets(name, 3)...)
		case "victoria-metrics":
			programs, err := targets("", []string{name})
			if err != nil {
				return nil, err
			}
			chosen = append(chosen, &pushTarget{name: name, programs: programs, path: victoriaImportPath, onlyText: true})
		case "pushgateway":
			programs, err := pushgatewayPrograms(interval)
			if err != nil {
				return nil, err
			}
			chosen = append(chosen, &pushTarget{name: name, programs: programs, path: pushgatewayPath, keepsGroups: true})
		default:
			return nil, fmt.Errorf("there is no target %q: choose from standalone, cluster, victoria-metrics and pushgateway", name)
		}
	}
	return chosen, nil
}

func (c *config) barographPushTargets(name string, nodes int) (all []*pushTarget) {
	for _, build := range slices.Concat(c.baseline, c.targets[:1]) {
		t := &pushTarget{name: name, programs: []target{build}, nodes: nodes, path: pushgatewayPath, keepsGroups: true}
		if build.name == baselineName {
			t.name += "-" + baselineName
		}
		all = append(all, t)
	}
	return all
}

func pushgatewayPath(g pushGroup) string {
	if g.instance == "" {
		return "/metrics/job/" + g.job
	}
	return "/metrics/job/" + g.job + "/instance/" + g.instance
}

// victoriaImportPath passes the group as extra labels, because Debian's VictoriaMetrics does not know the Pushgateway's paths.
func victoriaImportPath(g pushGroup) string {
	labels := []string{"job=" + g.job}
	if g.instance != "" {
		labels = append(labels, "instance="+g.instance)
	}
	return "/api/v1/import/prometheus?" + url.Values{"extra_label": labels}.Encode()
}

// pushgatewayPrograms returns a Pushgateway, and a Prometheus that scrapes it at an interval.
func pushgatewayPrograms(interval time.Duration) ([]target, error) {
	binary, err := exec.LookPath("pushgateway")
	if err != nil {
		binary, err = exec.LookPath("prometheus-pushgateway") // Debian's name.
	}
	if err != nil {
		return nil, fmt.Errorf("pushgateway is not installed: %w", err)
	}
	gateway := target{
		name: "pushgateway", binary: binary, ready: "/-/ready", listenAddr: loopback.Address(),
		args: func(_, addr string) ([]string, error) {
			// With the consistency check, each push would cost as much as a scrape of all groups.
			return []string{"--web.listen-address=" + addr, "--persistence.file=", "--push.disable-consistency-check"}, nil
		},
	}

	found, err := targets("", []string{"prometheus"})
	if err != nil {
		return nil, err
	}
	prometheus := found[0]
	prometheus.args = func(dir, addr string) ([]string, error) {
		config := fmt.Sprintf("global: {scrape_interval: %dms, scrape_timeout: %[1]dms}\n"+
			"scrape_configs: [{job_name: pushgateway, honor_labels: true, static_configs: [{targets: [%q]}]}]\n",
			interval.Milliseconds(), gateway.listenAddr)
		args := []string{"--config.file=" + dir + ".yml", "--storage.tsdb.path=" + dir, "--web.listen-address=" + addr}
		return args, os.WriteFile(dir+".yml", []byte(config), 0o644)
	}
	return []target{gateway, prometheus}, nil
}

// start starts the servers and waits until they are ready. The caller must stop them, even after an error.
func (t *pushTarget) start(ctx context.Context, dir string) error {
	if t.nodes > 0 {
		return t.startCluster(ctx, dir)
	}
	for _, program := range t.programs {
		s, err := start(ctx, program, filepath.Join(dir, program.name))
		if err != nil {
			return err
		}
		t.processes = append(t.processes, newMeteredProcess(s))
	}
	t.receivers = t.processes[:1]
	return nil
}

func (t *pushTarget) startCluster(ctx context.Context, dir string) error {
	m, err := startCluster(ctx, t.programs[0], layout{nodes: t.nodes, factor: 3}, dir)
	if err != nil {
		return err
	}
	for _, node := range m.nodes {
		t.processes = append(t.processes, newMeteredProcess(node))
	}
	t.receivers = t.processes

	// Until the nodes agree on who owns which group, the cold start would also measure changes of owners.
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	agreed := fmt.Sprintf("barograph_share_nodes{work=\"push\"} %d\n", t.nodes)
	for _, node := range m.nodes {
		if err := node.poll(ctx, "/metrics", func(_ int, body []byte) bool { return strings.Contains(string(body), agreed) }); err != nil {
			return fmt.Errorf("wait until all nodes share the groups: %w", err)
		}
	}
	return nil
}

func (t *pushTarget) stop() {
	for _, p := range t.processes {
		p.current().stop()
	}
}

// restart restarts one node of a cluster, or else all servers.
func (t *pushTarget) restart(ctx context.Context) error {
	for _, p := range t.processes[:len(t.programs)] {
		if err := p.restart(ctx); err != nil {
			return err
		}
	}
	return nil
}

// addrFor returns where a load balancer sends the pushes of a slot. It avoids a node that is restarting, if there are others.
func (t *pushTarget) addrFor(slot int) string {
	n := len(t.receivers)
	i := slot % n
	if n > 1 && t.receivers[i].restarting.Load() {
		i = (i + 1 + slot/n%(n-1)) % n
	}
	return t.receivers[i].addr
}

// checkRunning returns an error if a server has exited by itself, such as for lack of memory.
func (t *pushTarget) checkRunning() (err error) {
	for _, p := range t.processes {
		if s := p.current(); isClosed(s.done) {
			err = errors.Join(err, fmt.Errorf("%s ended during the run: %s", filepath.Base(s.dir), s.cmd.ProcessState))
		}
	}
	return err
}
