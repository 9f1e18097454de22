package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fleet has nodes with a ruler each and a shared store. Commands are committed immediately while a majority is up.
type fleet struct {
	t     *testing.T
	files []rules.Source
	// answers of queries, by expression.
	answers map[string]func(at int64) (promql.Vector, error)
	edit    func(*options)
	forgets bool // Senders buffer nothing while all nodes are down.
	behind  int  // number of last commands that a node has not applied when it starts

	mu       sync.Mutex
	commands [][]byte // all commands
	nodes    []*node
	written  map[string]map[int64][]float64 // by series and timestamp: all that was written
	notices  []sent
}

type sent struct {
	ruler.Notice
	node string
	at   time.Time
}

type node struct {
	*ruler.Ruler
	name   string
	ledger *ledger.State
	unread [][]byte // commands that are read before the next one
	alive  bool
	since  time.Time // of its death
	log    *arrival.Log
	stop   context.CancelFunc
	done   chan struct{}
}

// arrives is how long after its timestamp an evaluation begins.
const arrives = 8 * time.Second

// noticed is how long other nodes take to detect a dead node and elect another leader.
const noticed = 3 * time.Second

func newFleet(t *testing.T, n int, groups ...string) *fleet {
	f := &fleet{t: t, answers: map[string]func(int64) (promql.Vector, error){}, written: map[string]map[int64][]float64{}}
	f.files = []rules.Source{{Path: "rules.yml", Groups: f.texts(groups...)}}
	for i := range n {
		f.nodes = append(f.nodes, &node{name: fmt.Sprint("n", i), ledger: ledger.New()})
	}
	t.Cleanup(func() {
		for i := range f.nodes {
			f.kill(i)
		}
	})
	return f
}

func (f *fleet) texts(groups ...string) []rules.Text {
	texts, err := rules.File([]byte("groups:\n"+strings.Join(groups, "")), rules.Options{})
	require.NoError(f.t, err)
	return texts
}

func (f *fleet) startAll() {
	for i := range f.nodes {
		f.start(i)
	}
}

// start starts a node. Its ledger has all committed commands.
func (f *fleet) start(i int) {
	n := f.nodes[i]
	n.log = arrival.NewLog(time.Now().UnixMilli(), 10*time.Minute, time.Hour)
	f.bring(n)
	if f.behind > 0 {
		f.reread(n)
	}
	none := ruler.QueryFunc(nil)
	o := options{
		Self: n.name, Ledger: n.ledger, Log: n.log, Append: f.append,
		Notify: func(all []ruler.Notice) {
			f.mu.Lock()
			defer f.mu.Unlock()
			for _, one := range all {
				f.notices = append(f.notices, sent{one, n.name, time.Now()})
			}
		},
		Query: f.query, QueryGlobal: none.QueryGlobal, Last: none.Last, HasLabel: none.HasLabel,
		Members:  f.members,
		Propose:  func(ctx context.Context, c []byte) ([]byte, error) { return f.propose(ctx, n, c) },
		Arrivals: func(_ context.Context, from, to int64) ([]arrival.Report, bool) { return f.arrivals(n, from, to), true },
	}
	if f.edit != nil {
		f.edit(&o)
	}
	var err error
	n.Ruler, err = ruler.New(o.build(), ruler.Settings{Files: f.files})
	require.NoError(f.t, err)
	ctx, stop := context.WithCancel(context.Background())
	n.stop, n.done = stop, make(chan struct{})
	f.mu.Lock()
	n.alive = true
	f.mu.Unlock()
	go func() {
		defer close(n.done)
		_ = n.Run(ctx)
	}()
}

// bring delivers the samples that senders have buffered since the last node died.
func (f *fleet) bring(to *node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var death time.Time
	for _, n := range f.nodes {
		if n.alive || f.forgets {
			return
		}
		if n.since.After(death) {
			death = n.since
		}
	}
	if death.IsZero() {
		return
	}
	now := time.Now().UnixMilli()
	to.log.Came(now, now, func(yield func([]int64) bool) {
		for t := death.UnixMilli(); t <= now && yield([]int64{t}); t += 1000 {
		}
	})
}

// arrivals returns the reports of all living nodes except for one.
func (f *fleet) arrivals(but *node, from, to int64) (all []arrival.Report) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.nodes {
		if n != but && n.alive {
			all = append(all, n.log.Report(time.Now().UnixMilli(), from, to))
		}
	}
	return all
}

// kill ends a node. It has no effect on the others from then on.
func (f *fleet) kill(i int) {
	n := f.nodes[i]
	f.mu.Lock()
	was := n.alive
	if was {
		n.alive, n.since = false, time.Now()
	}
	f.mu.Unlock()
	if was {
		n.stop()
		<-n.done
	}
}

// seen reports whether the other nodes consider a node alive.
func (n *node) seen() bool { return n.alive || time.Since(n.since) < noticed && !n.since.IsZero() }

// leader returns the first node that the others consider alive.
func (f *fleet) leader() int {
	return slices.IndexFunc(f.nodes, func(n *node) bool { return n.seen() })
}

func (f *fleet) members() (out []assign.Member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, n := range f.nodes {
		out = append(out, assign.Member{ID: n.name, Alive: n.seen(), Leading: i == f.leader()})
	}
	return out
}

var errNoLeader = errors.New("no leader")

func (f *fleet) propose(ctx context.Context, from *node, c []byte) ([]byte, error) {
	if !sleepFor(ctx, 5*time.Millisecond) {
		return nil, ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if l := f.leader(); l < 0 || !f.nodes[l].alive || !from.alive {
		return nil, errNoLeader
	}
	f.commands = append(f.commands, c)
	var result []byte
	for _, n := range f.nodes { // Dead nodes get the command, too, since they catch up at their start before they do anything else.
		for _, before := range n.unread {
			n.ledger.Apply(before)
		}
		n.unread = nil
		result = n.ledger.Apply(c)
	}
	return result, nil
}

// reread resets a node's ledger to its state some commands ago, since Raft only applies the end of its log once there
// is a leader.
func (f *fleet) reread(n *node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	read := max(0, len(f.commands)-f.behind)
	n.ledger, n.unread = ledger.New(), slices.Clone(f.commands[read:])
	for _, c := range f.commands[:read] {
		n.ledger.Apply(c)
	}
}

func sleepFor(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

func (f *fleet) query(ctx context.Context, expr string, at int64) (promql.Vector, error) {
	if !sleepFor(ctx, 10*time.Millisecond) {
		return nil, ctx.Err()
	}
	f.mu.Lock()
	answer := f.answers[expr]
	f.mu.Unlock()
	if answer == nil {
		return f.stored(expr, at)
	}
	return answer(at)
}

func (f *fleet) append(ctx context.Context, samples []ruler.Sample) error {
	if !sleepFor(ctx, time.Millisecond) {
		return ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range samples {
		name := s.Labels.String()
		if f.written[name] == nil {
			f.written[name] = map[int64][]float64{}
		}
		f.written[name][s.At] = append(f.written[name][s.At], s.Value)
	}
	return nil
}

// timestamps returns the timestamps of a series, in order. Each may have been written with one value only.
func (f *fleet) timestamps(name string) (ts []int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for at, values := range f.written[name] {
		require.Len(f.t, slices.Compact(slices.Clone(values)), 1, "%s at %d", name, at)
		ts = append(ts, at)
	}
	slices.Sort(ts)
	return ts
}

// told returns the notices of an alert, both firing and resolved.
func (f *fleet) told(name string) (all []sent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.notices {
		if s.Labels.Get(labels.AlertName) == name {
			all = append(all, s)
		}
	}
	return all
}

func one(value float64) promql.Vector {
	return promql.Vector{{Metric: labels.FromStrings("__name__", "x", "instance", "a"), F: value}}
}
