package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// measureVictoria puts the load of "bench scale" on VictoriaMetrics' cluster version. A vmstorage and a vminsert process
// together count as one node.
func (c *config) measureVictoria(ctx context.Context, r scaleRun, res *scaleResult) error {
	dir, err := c.fresh("scale")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	m := &members{}
	defer m.kill()
	startAll := func(program string, args func(data string) []string) error {
		for i := range res.nodes {
			s, err := launch(target{
				name: program, binary: filepath.Join(r.victoria, program), write: "/insert/0/prometheus/api/v1/write", ready: "/health",
				args: func(data, addr string) ([]string, error) {
					return append(args(data), "-httpListenAddr="+addr), nil
				},
			}, filepath.Join(dir, program+strconv.Itoa(i+1)))
			if err != nil {
				return err
			}
			m.nodes = append(m.nodes, s)
		}
		starting, cancel := context.WithTimeout(ctx, r.readyTimeout)
		defer cancel()
		for _, s := range m.nodes {
			if err := s.awaitReady(starting); err != nil {
				return err
			}
		}
		return nil
	}
	progress("start %d nodes of VictoriaMetrics", res.nodes)
	begin := time.Now()
	var storages []string
	if err := startAll("vmstorage", func(data string) []string {
		insert := loopback.Address()
		storages = append(storages, insert)
		return []string{"-storageDataPath=" + data, "-vminsertAddr=" + insert, "-vmselectAddr=" + loopback.Address()}
	}); err != nil {
		return err
	}
	if err := startAll("vminsert", func(string) []string {
		return []string{"-storageNode=" + strings.Join(storages, ","), fmt.Sprint("-replicationFactor=", scaleReplicas)}
	}); err != nil {
		return err
	}
	res.ready = time.Since(begin)
	if err := c.loadScale(ctx, r, loaded{all: m.nodes, receivers: m.nodes[res.nodes:]}, res); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	return r.measureIdle(ctx, m.nodes, res)
}
