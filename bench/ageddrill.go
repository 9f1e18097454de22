package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// drill changes the nodes of a cluster with an aged store, while clients check that they notice nothing.
type drill struct {
	*agedNodes
	began time.Time
	peaks map[string]int64 // of resident memory, by the name of the node

	mu struct {
		sync.Mutex
		serving []*server // the nodes that clients use, the newest last
	}
}

func (a *agedNodes) runDrill(ctx context.Context) error {
	d := &drill{agedNodes: a, began: time.Now(), peaks: map[string]int64{}}
	windowBytes, err := d.lastingWindowBytes()
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "\nGOMEMLIMIT is %s, and max_query_bytes %s. The lasting series have %s MiB of windows in a month.\n\n",
		a.memory, cmp.Or(a.queryBytes, "an eighth of that"), figure(float64(windowBytes)/(1<<20)))

	d.mu.serving, err = a.startReplicas(ctx)
	if err != nil {
		return err
	}
	d.report("three nodes hold the store")
	clients, err := newDrillClients(ctx, a.history, d.serving)
	if err != nil {
		return err
	}

	finished := make(chan struct{})
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return repeatUntil(running, finished, clients.write) })
	g.Go(func() error { return repeatUntil(running, finished, clients.query) })
	g.Go(func() error {
		defer close(finished)
		for _, step := range []func(context.Context) error{d.addNode, d.replaceNode, d.drainNode} {
			if err := step(running); err != nil {
				return err
			}
		}
		return nil
	})
	if err := g.Wait(); err != nil {
		return err
	}

	if err := clients.verifyWrites(ctx); err != nil {
		return err
	}
	d.report("%d queries of old days were unchanged, and all %d acknowledged samples are stored; %d writes had to be repeated",
		clients.queries, clients.writes*drillSeries, clients.repeatedWrites)
	return d.reportPeaks()
}

func (d *drill) report(format string, args ...any) {
	fmt.Fprintf(d.out, "%4.0f s: %s\n", time.Since(d.began).Seconds(), fmt.Sprintf(format, args...))
}

func (d *drill) reportPeaks() error {
	for _, s := range d.serving() {
		if err := d.withdraw(s); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.peaks)) {
		d.report("peak resident memory of %s: %d MiB", name, d.peaks[name]>>20)
	}
	return nil
}

// lastingWindowBytes returns the size of the windows that the lasting series have in the longest period.
func (d *drill) lastingWindowBytes() (total int, err error) {
	lasting := d.history
	lasting.Pods = 0
	longest := slices.MaxFunc(lasting.Periods(), func(a, b series.Span) int { return cmp.Compare(a.Maxt-a.Mint, b.Maxt-b.Mint) })

	err = lasting.Bundles(longest, func(body []byte) error {
		all, err := bundle.Decode(body, nil)
		for _, s := range all {
			windows, err := chunk.Downsample(nil, s.Chunks, (5 * time.Minute).Milliseconds())
			if err != nil {
				return err
			}
			for _, c := range windows {
				total += len(c.Data)
			}
		}
		return err
	})
	return total, err
}

func (d *drill) serving() []*server {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.mu.serving)
}

func (d *drill) serve(s *server) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.serving = append(d.mu.serving, s)
}

// withdraw takes a node away from the clients before its process ends, and records its memory.
func (d *drill) withdraw(s *server) error {
	d.mu.Lock()
	d.mu.serving = slices.DeleteFunc(d.mu.serving, func(other *server) bool { return other == s })
	d.mu.Unlock()

	u, err := s.usage()
	d.peaks[s.name] = max(d.peaks[s.name], u.peakRSS)
	return err
}

// join starts a new node. Its rate is so low that even the copy of a small store can be interrupted.
func (d *drill) join(ctx context.Context, name string) (*server, error) {
	const minCopySeconds = 20
	rate := fmt.Sprintf("--cluster.move-rate=%.0fKiB", max(d.bytes/minCopySeconds/1024, 1))
	s, err := d.start(ctx, name, "", append(d.memberFlags(), rate)...)
	if err == nil {
		d.serve(s)
	}
	return s, err
}

// addNode adds a fourth node, and kills a node that is sending to it.
func (d *drill) addNode(ctx context.Context) error {
	senders := d.serving()
	receiver, err := d.join(ctx, "n4")
	if err != nil {
		return err
	}
	sender, err := d.awaitCopy(ctx, receiver, senders)
	if err != nil {
		return err
	}
	if err := d.crash(ctx, sender, "sender"); err != nil {
		return err
	}
	return d.verifyReplicas(ctx, "n4 is added")
}

// replaceNode loses the node that has brought the store, and kills its successor while that is receiving.
func (d *drill) replaceNode(ctx context.Context) error {
	lost := d.named(sourceName)
	if err := d.withdraw(lost); err != nil {
		return err
	}
	lost.kill()
	if err := os.RemoveAll(lost.dir); err != nil {
		return err
	}

	senders := d.serving()
	receiver, err := d.join(ctx, "n5")
	if err != nil {
		return err
	}
	if err := d.command(ctx, "remove", lost); err != nil {
		return err
	}
	if _, err := d.awaitCopy(ctx, receiver, senders); err != nil {
		return err
	}
	if err := d.crash(ctx, receiver, "receiver"); err != nil {
		return err
	}
	return d.verifyReplicas(ctx, "n5 has replaced "+lost.name)
}

// drainNode drains and removes a node, which leaves three.
func (d *drill) drainNode(ctx context.Context) error {
	leaving := d.named("n2")
	if err := d.command(ctx, "drain", leaving); err != nil {
		return err
	}
	staying := slices.DeleteFunc(d.serving(), func(s *server) bool { return s == leaving })
	if _, err := d.awaitShards(ctx, staying); err != nil {
		return err
	}

	if err := d.withdraw(leaving); err != nil {
		return err
	}
	if _, err := leaving.awaitMetrics(ctx, func(m map[string]float64) bool { return m["barograph_outbox_peers"] == 0 }); err != nil {
		return fmt.Errorf("wait for the hints of %s: %w", leaving.name, err)
	}
	leaving.stop()
	if err := d.command(ctx, "remove", leaving); err != nil {
		return err
	}
	return d.verifyReplicas(ctx, leaving.name+" is drained and removed")
}

func (d *drill) named(name string) *server {
	nodes := d.serving()
	return nodes[slices.IndexFunc(nodes, func(s *server) bool { return s.name == name })]
}

// command drains or removes a node.
func (d *drill) command(ctx context.Context, verb string, s *server) error {
	return d.serving()[0].command(ctx, verb+"?node="+s.name)
}

// awaitCopy returns while a node is in the middle of copying merged months. It returns the sender that has sent the most during the wait.
func (d *drill) awaitCopy(ctx context.Context, receiver *server, senders []*server) (*server, error) {
	const maxBatchShards = 32
	before, err := sentBytes(ctx, senders)
	if err != nil {
		return nil, err
	}

	for pause(ctx, 50*time.Millisecond) {
		m, err := receiver.metrics(ctx)
		if err != nil {
			return nil, err
		}

		copied, leftDays := m["barograph_move_bytes_total"], m["barograph_move_left_days"]
		batchBytes := d.bytes * min(m["barograph_move_filling_shards"], maxBatchShards) / float64(d.shards)

		// A batch goes from the newest day to the oldest, so two thirds of its bytes reach into the merged months.
		if leftDays > 0 && copied > batchBytes*2/3 {
			d.report("%s has copied %s MB, and has %.0f days of its batch left", receiver.name, figure(copied/1e6), leftDays)
			after, err := sentBytes(ctx, senders)
			return slices.MaxFunc(senders, func(a, b *server) int { return cmp.Compare(after[a]-before[a], after[b]-before[b]) }), err
		}
		if m["barograph_move_shards_total"] >= float64(d.shards)/2 {
			return nil, errors.New("the copy has ended before it could be interrupted; use a larger store")
		}
	}
	return nil, context.Cause(ctx)
}

func sentBytes(ctx context.Context, nodes []*server) (map[*server]float64, error) {
	sent := map[*server]float64{}
	for _, s := range nodes {
		m, err := s.metrics(ctx)
		if err != nil {
			return nil, err
		}
		sent[s] = m["barograph_rpc_sent_bytes_total"]
	}
	return sent, nil
}

// crash kills a node, and starts it again.
func (d *drill) crash(ctx context.Context, s *server, role string) error {
	if err := d.withdraw(s); err != nil {
		return err
	}
	s.kill()
	d.report("kill -9 of the %s %s", role, s.name)

	restarted, err := d.run(ctx, s.target)
	if err == nil {
		d.serve(restarted)
	}
	return err
}

// verifyReplicas waits until no shard moves any more, and compares the history on each node with the store.
func (d *drill) verifyReplicas(ctx context.Context, event string) error {
	replicas, err := d.awaitShards(ctx, d.serving())
	if err != nil {
		return err
	}
	d.report("%s", event)

	g, ctx := errgroup.WithContext(ctx)
	for _, s := range d.serving() {
		g.Go(func() error { return d.verify(ctx, s, replicas[s.name]) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	d.report("the digests of all replicas are unchanged")
	return nil
}
