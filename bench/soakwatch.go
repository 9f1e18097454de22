package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

// watched is a cluster in which each node is a replica of all shards. Its nodes log their garbage collections, and are
// killed if they exceed a limit of memory.
type watched struct {
	*members
	limit     int64 // bytes of resident memory; 0: none
	away      int   // the node that is stopped; -1: none
	watchdogs sync.WaitGroup
	killed    sync.Map // of *server to its peak RSS
}

// soakConfig lifts the limits that would reject the samples of "bench soak".
const soakConfig = `barograph:
  self_scrape: {enabled: false}
  limits: {future_tolerance: 30d, active_series: -1, new_series_per_second: -1}
`

// startWatched starts a cluster without limits on series, whose nodes are killed beyond a limit of memory.
func (s *soak) startWatched(ctx context.Context, nodes int, limit int64) (*watched, error) {
	m, err := s.startContained(ctx, nodes, limit, soakConfig)
	if err != nil {
		return nil, err
	}
	m.limit = limit
	for _, node := range m.nodes {
		m.watch(node)
	}
	return m, nil
}

// startContained starts a cluster. With a limit, its nodes get the GOMEMLIMIT that they would derive from a cgroup's.
func (s *soak) startContained(ctx context.Context, nodes int, limit int64, config string) (*watched, error) {
	dir, err := s.fresh("soak")
	if err != nil {
		return nil, err
	}
	t, file := s.target, filepath.Join(dir, "barograph.yml")
	t.args = func(data, addr string) ([]string, error) {
		args, err := s.target.args(data, addr)
		return append(args, "--config.file="+file), err
	}
	t.env = []string{"GODEBUG=gctrace=1"}
	if limit > 0 {
		t.env = append(t.env, fmt.Sprintf("GOMEMLIMIT=%d", limit/10*9))
	}
	m := &watched{members: &members{plain: t, layout: layout{nodes, nodes}, dir: dir}, away: -1}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err = os.WriteFile(file, []byte(config), 0o644); err == nil {
		err = m.start(ctx)
	}
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// close kills the nodes and deletes their data.
func (m *watched) close() {
	m.kill()
	m.watchdogs.Wait()
	_ = os.RemoveAll(m.dir) // The next part fails if it is still there.
}

// watch kills a node once it has exceeded the limit. The kernel records the peak, so even a short one is noticed.
func (m *watched) watch(node *server) {
	if m.limit == 0 {
		return
	}
	m.watchdogs.Go(func() {
		for {
			if u, err := node.usage(); err == nil && u.peakRSS > m.limit {
				m.killed.Store(node, u.peakRSS)
				_ = node.cmd.Process.Kill() // It may have exited.
				return
			}
			select {
			case <-node.done:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
}

// explain adds to err which nodes have died. err may be nil.
func (m *watched) explain(err error) error {
	m.killed.Range(func(node, rss any) bool {
		err = errors.Join(err, fmt.Errorf("%s was killed with %d bytes of resident memory; the limit is %d", filepath.Base(node.(*server).dir), rss, m.limit))
		return true
	})
	for _, node := range m.running() {
		if isClosed(node.done) {
			log, _ := os.ReadFile(node.log.Name())
			err = errors.Join(err, fmt.Errorf("%s has died; its log ends with:\n%s", filepath.Base(node.dir), log[max(0, len(log)-2000):]))
		}
	}
	return err
}

// running returns the nodes that should be running.
func (m *watched) running() []*server {
	if m.away < 0 {
		return m.nodes
	}
	return slices.Concat(m.nodes[:m.away], m.nodes[m.away+1:])
}

func (m *watched) send(ctx context.Context, g *scattered) error {
	if g.round%10 == 0 {
		progress("%s: round %d of %d series", m.plain.name, g.round, g.series)
	}
	return m.explain(g.send(ctx, m.running()...))
}

// leave shuts node i down.
func (m *watched) leave(i int) {
	progress("stop n%d", i+1)
	m.away = i
	m.nodes[i].stop()
}

// comeBack starts node i again with an empty log, and waits until it is ready.
func (m *watched) comeBack(ctx context.Context, i int) error {
	if err := m.relaunch(i); err != nil {
		return err
	}
	return m.awaitReturn(ctx, i)
}

func (m *watched) relaunch(i int) error {
	progress("start n%d", i+1)
	old := m.nodes[i]
	if err := os.Rename(old.log.Name(), old.log.Name()+".old"); err != nil {
		return err
	}
	node, err := launch(old.target, old.dir)
	if err != nil {
		return err
	}
	m.nodes[i], m.away = node, -1
	m.watch(node)
	return nil
}

func (m *watched) awaitReturn(ctx context.Context, i int) error {
	ctx, cancel := context.WithTimeout(ctx, 3*readyTimeout) // It may replay hundreds of millions of samples.
	defer cancel()
	return m.explain(m.nodes[i].awaitReady(ctx))
}

// peaks are the largest sizes of a process so far, in bytes. The heap includes garbage.
type peaks struct{ heap, rss int64 }

func (s *server) peaks(ctx context.Context) (peaks, error) {
	heaps, err := s.collections(ctx)
	if err != nil {
		return peaks{}, err
	}
	u, err := s.usage()
	return peaks{slices.Max(heaps), u.peakRSS}, err
}

// collections runs a garbage collection, and returns the size of the heap at the end of each one so far. The heap is
// never larger than at those times, so that no peak is missed.
func (s *server) collections(ctx context.Context) ([]int64, error) {
	if _, err := s.send(ctx, apiRequest{path: "/debug/pprof/heap?gc=1"}); err != nil {
		return nil, err
	}
	log, err := os.ReadFile(s.log.Name())
	if err != nil {
		return nil, err
	}
	heaps := heapsOf(log)
	if len(heaps) == 0 {
		return nil, fmt.Errorf("%s has no trace of garbage collections", s.log.Name())
	}
	return heaps, nil
}

// gcTrace matches the heap at the start and at the end of a collection, and the live heap, in MiB.
var gcTrace = regexp.MustCompile(` \d+->(\d{1,9})->\d+ MB, `)

func heapsOf(log []byte) (heaps []int64) {
	for _, match := range gcTrace.FindAllSubmatch(log, -1) {
		mib, _ := strconv.ParseInt(string(match[1]), 10, 64) // It has only digits.
		heaps = append(heaps, mib<<20)
	}
	return heaps
}
