package scrape

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// writePath is a Writer that stores half of the series in a database, and forwards the others.
type writePath struct {
	db     *storage.DB
	writer *ingest.Writer
	down   atomic.Bool

	mu        sync.Mutex
	forwarded map[string][]float64
}

func newWritePath(t *testing.T) *writePath {
	db, err := storage.Open("data", storage.Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = db.Run(t.Context()) }) // A failure makes the writes fail.
	t.Cleanup(func() {
		running.Wait()
		require.NoError(t, db.Close())
	})

	p := &writePath{db: db, forwarded: map[string][]float64{}}
	p.writer, err = ingest.NewWriter(db, ingest.Options{Forwarder: p})
	require.NoError(t, err)
	return p
}

func (p *writePath) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	if p.down.Load() {
		return ingest.Result{}, errDown
	}
	return p.writer.Append(ctx, b)
}

func (*writePath) Route() func(series.Fingerprint) bool {
	return func(fp series.Fingerprint) bool { return fp%2 == 0 }
}

func (p *writePath) Forward(_ context.Context, r *ingest.Remote) (ingest.Result, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, run := range r.Runs {
		name, floats := run.Labels.String(), r.Batch.Runs[run.Run].Floats
		p.forwarded[name] = append(p.forwarded[name], r.Batch.Values[floats.From:floats.To]...)
	}
	return ingest.Result{}, nil
}

// deleteAll deletes all samples, and removes their series from the head.
func (p *writePath) deleteAll(t *testing.T) {
	require.NoError(t, p.db.Delete(t.Context(), math.MinInt64, math.MaxInt64, labels.MustNewMatcher(labels.MatchEqual, "job", "j")))
	require.NoError(t, p.db.CleanTombstones(t.Context()))
	require.Zero(t, p.db.Active())

	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.forwarded)
}

// values prints the stored and the forwarded values of each series of the metric x.
func (p *writePath) values(t *testing.T) map[string]string {
	all := map[string]string{}
	add := func(name string, v float64) {
		text := fmt.Sprint(v)
		if value.IsStaleNaN(v) {
			text = "stale"
		}
		if strings.HasPrefix(name, `{__name__="x"`) {
			all[name] = strings.TrimSpace(all[name] + " " + text)
		}
	}

	job := labels.MustNewMatcher(labels.MatchEqual, "job", "j")
	set, err := p.db.Select(t.Context(), series.Selector{Maxt: math.MaxInt64, Matchers: []*labels.Matcher{job}})
	require.NoError(t, err)
	defer set.Close()
	for set.Next() {
		for it := chunk.NewIterator(set.At().Chunks); it.Next() != chunkenc.ValNone; {
			add(set.At().Labels.String(), it.Sample().V)
		}
	}
	require.NoError(t, set.Err())

	p.mu.Lock()
	defer p.mu.Unlock()
	for name, values := range p.forwarded {
		for _, v := range values {
			add(name, v)
		}
	}
	return all
}

// The head may remove series while their samples and stale markers are buffered, even series that the target has stopped exposing
// by then. They are created again from the labels in the buffer, and those of other nodes are forwarded with theirs.
func TestBacklogAcrossCleanTombstones(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// Scrape n has the value n. All pods are replaced after the first buffered scrape, and relabeled after the next.
		const pods, firstBuffered, replaced, relabeled = 600, 2, 3, 4
		path := newWritePath(t)
		w := newWorld(t, oneJob, func(o *Options) { o.Appender = path })
		var scrapes atomic.Int64
		w.target("a:1", exposes(func() string {
			n, generation := scrapes.Add(1)-1, "old"
			if n >= replaced {
				generation = "new"
			}
			var text strings.Builder
			for pod := range pods {
				fmt.Fprintf(&text, "x{pod=\"%s-%d\"} %d\n", generation, pod, n)
			}
			return text.String()
		}))

		time.Sleep(firstBuffered * 10 * time.Second)
		require.Len(t, path.values(t), pods)
		path.down.Store(true)
		time.Sleep((relabeled - firstBuffered) * 10 * time.Second)
		w.apply(withKeys(`metric_relabel_configs: [{target_label: team, replacement: a}]`))
		time.Sleep(20 * time.Second) // The Reader forgets the earlier series.

		path.deleteAll(t)
		path.down.Store(false)
		w.stop()

		want := map[string]string{}
		for pod := range pods {
			want[fmt.Sprintf(`{__name__="x", instance="a:1", job="j", pod="old-%d"}`, pod)] = "2 stale"
			want[fmt.Sprintf(`{__name__="x", instance="a:1", job="j", pod="new-%d"}`, pod)] = "3 stale"
			want[fmt.Sprintf(`{__name__="x", instance="a:1", job="j", pod="new-%d", team="a"}`, pod)] = "4 5"
		}
		require.Equal(t, want, path.values(t))
		require.InDelta(t, len(want)/2, path.db.Active(), pods/2, "about half of the series are local")
	})
}
