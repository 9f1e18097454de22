package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/loopback"
)

const (
	// sourceName is the name of the node that starts on a copy of the store.
	sourceName = "n1"
	// clusterNameFlag makes a node a member of the cluster.
	clusterNameFlag = "--cluster.name=aged"
	// agedPollInterval is long enough for polling to add little to the CPU time of a node.
	agedPollInterval = 500 * time.Millisecond
)

// agedNodes are the nodes of one measurement on an aged store.
type agedNodes struct {
	*agedStore
	out     io.Writer
	scratch string    // has the directories and logs of the nodes
	started []*server // including those that have exited
	gossip  []string  // addresses of the cluster's members
}

// withNodes runs a measurement, and ends its nodes. It keeps their directories after a failure.
func (a *agedStore) withNodes(ctx context.Context, out io.Writer, name string, run func(*agedNodes, context.Context) error) error {
	scratch, err := os.MkdirTemp(filepath.Dir(a.dir), name+"-")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()

	nodes := &agedNodes{agedStore: a, out: out, scratch: scratch}
	err = run(nodes, ctx)
	for _, s := range nodes.started {
		s.kill()
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(scratch)
}

// start starts a node. section is a line for the section barograph of its configuration.
func (a *agedNodes) start(ctx context.Context, name, section string, flags ...string) (*server, error) {
	dir := filepath.Join(a.scratch, name)
	text := "barograph:\n  self_scrape: {enabled: false}\n  " + section + "\n"
	if a.queryBytes != "" {
		text += "  query: {max_query_bytes: " + a.queryBytes + "}\n"
	}
	if err := os.WriteFile(dir+".yml", []byte(text), 0o644); err != nil {
		return nil, err
	}

	t := a.target
	t.name, t.env = name, []string{"GOMEMLIMIT=" + a.memory}
	t.args = func(dir, addr string) ([]string, error) {
		args, err := a.target.args(dir, addr)
		args = append(args, "--node.name="+name, "--config.file="+dir+".yml", "--storage.retention="+a.history.Retention(), "--cluster.region=aged")

		// After a restart, even the first member has to find the others.
		if slices.Contains(flags, clusterNameFlag) && len(a.gossip) > 1 {
			args = append(args, "--cluster.join="+strings.Join(a.gossip, ","))
		}
		return append(args, flags...), err
	}
	return a.run(ctx, t)
}

// run starts a process for a node, which may have run before.
func (a *agedNodes) run(ctx context.Context, t target) (*server, error) {
	s, err := start(ctx, t, filepath.Join(a.scratch, t.name))
	if err == nil {
		a.started = append(a.started, s)
	}
	return s, err
}

// startSource starts a node on a copy of the store.
func (a *agedNodes) startSource(ctx context.Context, section string, flags ...string) (*server, error) {
	if err := os.CopyFS(filepath.Join(a.scratch, sourceName), os.DirFS(a.dir)); err != nil {
		return nil, err
	}
	s, err := a.start(ctx, sourceName, section, flags...)
	if err != nil {
		return nil, err
	}

	// An earlier release may have built the store.
	return s, s.command(ctx, "finalize")
}

// command changes the cluster. It retries, since that may have to elect a leader, or to notice that a node is down.
func (s *server) command(ctx context.Context, path string) error {
	for began := time.Now(); ; {
		err := post(ctx, "http://"+s.addr+"/api/v1/cluster/"+path)
		if err == nil || time.Since(began) > time.Minute || !pause(ctx, agedPollInterval) {
			return err
		}
	}
}

// memberFlags returns the flags of the next member of the cluster. The first one bootstraps it.
func (a *agedNodes) memberFlags() []string {
	host := loopback.Host()
	gossip := loopback.At(host)
	a.gossip = append(a.gossip, gossip)
	return []string{
		clusterNameFlag, fmt.Sprint("--cluster.shards=", a.shards), "--cluster.advertise-host=" + host,
		"--cluster.gossip-address=" + gossip, "--cluster.rpc-address=" + loopback.At(host),
	}
}

// startReplicas starts a cluster of three nodes, and waits until each has all of the store in merged parts.
func (a *agedNodes) startReplicas(ctx context.Context) ([]*server, error) {
	first, err := a.startSource(ctx, "", a.memberFlags()...)
	if err != nil {
		return nil, err
	}
	nodes := []*server{first}
	for _, name := range []string{"n2", "n3"} {
		s, err := a.start(ctx, name, "", a.memberFlags()...)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, s)
	}
	if _, err := a.awaitShards(ctx, nodes); err != nil {
		return nil, err
	}

	g, ctx := errgroup.WithContext(ctx)
	for _, s := range nodes {
		g.Go(func() error { return s.mergeParts(ctx) })
	}
	return nodes, g.Wait()
}

// awaitShards waits until all replicas are complete, and on these nodes. It returns their number by the name of the node.
func (a *agedNodes) awaitShards(ctx context.Context, nodes []*server) (replicas map[string]int, err error) {
	const replicationFactor = 3
	for pause(ctx, agedPollInterval) {
		// The last node is the newest one, which can't have a placement from before it has joined.
		_, body, err := get(ctx, "http://"+nodes[len(nodes)-1].addr+"/api/v1/cluster/status")
		if err != nil {
			return nil, err
		}
		var status struct {
			Data struct {
				Moving, Waiting int
				Nodes           []struct {
					Name, Health      string
					Replicas, Filling int
				}
			}
		}
		if err := json.Unmarshal(body, &status); err != nil {
			return nil, fmt.Errorf("decode the status of the cluster: %w", err)
		}

		replicas = map[string]int{}
		complete := 0
		for _, n := range status.Data.Nodes {
			wanted := slices.ContainsFunc(nodes, func(s *server) bool { return s.name == n.Name })
			if wanted && n.Health == "alive" && n.Replicas > 0 {
				replicas[n.Name] = n.Replicas
				complete += n.Replicas - n.Filling
			}
		}
		atRest := status.Data.Moving+status.Data.Waiting == 0
		if atRest && len(replicas) == len(nodes) && complete == a.shards*min(len(nodes), replicationFactor) {
			return replicas, nil
		}
	}
	return nil, fmt.Errorf("wait for the shards to move: %w", context.Cause(ctx))
}

// awaitMetrics waits until the metrics of a node meet a condition, and returns them.
func (s *server) awaitMetrics(ctx context.Context, done func(map[string]float64) bool) (map[string]float64, error) {
	for pause(ctx, agedPollInterval) {
		m, err := s.metrics(ctx)
		if err != nil || done(m) {
			return m, err
		}
	}
	return nil, context.Cause(ctx)
}
