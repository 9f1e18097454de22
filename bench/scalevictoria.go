package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// measureVictoria puts the load of "bench scale" on VictoriaMetrics' cluster version. A vmstorage and a vminsert process
// together count as one node.
func (c *config) measureVictoria(ctx context.Context, r scaleRun, res *scaleResult) error {
	dir, err := c.fresh("scale")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	v := &victoriaCluster{layout: layout{nodes: res.nodes, factor: scaleReplicas}, dir: dir, programs: r.victoria}
	defer v.kill()

	progress("start %d nodes of VictoriaMetrics", res.nodes)
	begin := time.Now()
	starting, cancel := context.WithTimeout(ctx, r.readyTimeout)
	defer cancel()
	if _, err := v.startStorage(starting); err != nil {
		return err
	}
	receivers, err := v.startInsert(starting, res.nodes)
	if err != nil {
		return err
	}
	res.ready = time.Since(begin)

	if err := c.loadScale(ctx, r, loaded{all: v.nodes, receivers: receivers}, res); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	return r.measureIdle(ctx, v.nodes, res)
}
