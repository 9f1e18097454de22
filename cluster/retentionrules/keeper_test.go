package retentionrules

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func keepDev(days int) expiry.Rules {
	return expiry.Rules{{Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "env", "dev")}, Days: days}}
}

// world is a leader with one other node, and their storage.
type world struct {
	*Keeper
	t     *testing.T
	state *State
	stop  func()

	cluster *peerstest.Cluster
	// The other node has no Keeper: the test publishes for it.
	leader, other *peerstest.Node

	ahead     atomic.Int64 // of the clock
	policy    atomic.Pointer[expiry.Policy]
	announced atomic.Int64
}

func inWorld(t *testing.T, play func(*world)) {
	bubble.Test(t, func(t *testing.T) {
		p, err := placement.Bootstrap(0, 2, []placement.Node{{ID: peerstest.ID(0), Name: "a", Weight: 1}, {ID: peerstest.ID(1), Name: "b", Weight: 1}})
		require.NoError(t, err)

		w := &world{t: t, state: NewState(), cluster: peerstest.New(p)}
		w.policy.Store(&expiry.Policy{})
		w.leader, w.other = w.cluster.Add(), w.cluster.Add()
		w.other.Handle(rpc.Method{Name: previewMethod}, rpc.Unary(func(context.Context, rpc.Identity, []byte) ([]byte, error) {
			return []byte(`[{"series":2,"examples":["b"]}]`), nil
		}))
		w.publishTheirs(expiry.Rules{}.ID())

		time.Sleep(12 * time.Hour)
		w.start(nil)
		defer func() { w.stop() }()
		play(w)
	})
}

func (w *world) start(rules expiry.Rules) {
	w.cluster.SetState(StateName, w.state)
	w.Keeper = New(Options{
		Peers: w.leader, State: w.state, Store: w, General: func() time.Duration { return 365 * expiry.Day }, Logger: slog.New(slog.DiscardHandler),
		Now:      func() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) },
		Announce: func(context.Context, int64) error { w.announced.Add(1); return nil },
	})
	w.Set(rules)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	k := w.Keeper
	running.Go(func() { _ = k.Run(ctx) })
	w.stop = func() {
		cancel()
		running.Wait()
	}
}

// restart stops the leader for some time. Its state comes back from a snapshot.
func (w *world) restart(after time.Duration) {
	w.stop()
	snapshot, err := w.state.Snapshot()
	require.NoError(w.t, err)
	w.state = NewState()
	require.NoError(w.t, w.state.Restore(snapshot))
	time.Sleep(after)
	w.start(w.rules.Load().Rules)
}

func (w *world) configure(rules expiry.Rules) {
	w.publishTheirs(rules.ID())
	w.Set(rules)
	w.pass(time.Minute)
}

func (w *world) pass(d time.Duration) {
	synctest.Sleep(d)
}

// kept returns for how many whole days the storage keeps the series of dev, or -1 if it expires none.
func (w *world) kept() int {
	if cutoff := w.policy.Load().Cutoff(series.FromStrings("env", "dev")); cutoff != expiry.Never {
		return int(time.Since(time.UnixMilli(cutoff)) / expiry.Day)
	}
	return -1
}

func (w *world) confirm() {
	require.NoError(w.t, w.Keeper.confirm(w.t.Context(), w.state.record(), w.Status().Pending.ID))
	w.pass(time.Second)
}

// publishTheirs makes the other node publish the ID of its rules.
func (w *world) publishTheirs(id string) {
	require.NoError(w.t, w.other.Publish(gossipKey, []byte(id)))
}

func (w *world) Expire(_ context.Context, h expiry.History) error {
	w.policy.Store(new(h.Current()))
	return nil
}

func (*world) Select(context.Context, series.Selector) (chunk.SeriesSet, error) {
	return chunk.SetOf(nil), nil
}

func TestShorterRulesWaitForADay(t *testing.T) {
	inWorld(t, func(w *world) {
		w.configure(keepDev(7))
		require.Equal(w.t, `{env="dev"} keeps 1w: 2 series lose their samples before 1999-12-25, for example of "b"`, w.Status().Pending.Rules[0].String())
		w.pass(12 * time.Hour)
		w.restart(5 * expiry.Day) // Nobody can see the warning meanwhile.
		w.pass(12*time.Hour - 2*time.Minute)
		require.Equal(w.t, -1, w.kept())
		w.pass(15 * time.Minute)
		require.Nil(w.t, w.Status().Pending)
		require.Equal(w.t, 12, w.kept(), "the time of the outage is not believed yet")
		w.pass(expiry.Day)
		for range 30 {
			w.pass(7 * time.Hour)
			require.Contains(w.t, []int{7, 8}, w.kept())
		}
		require.EqualValues(w.t, w.policy.Load().Number, w.announced.Load())
	})
}

func TestMistakeIsHarmless(t *testing.T) {
	inWorld(t, func(w *world) {
		w.configure(keepDev(30))
		w.confirm()
		require.Equal(w.t, 30, w.kept())
		w.configure(keepDev(3))
		w.pass(23 * time.Hour)
		w.configure(keepDev(20))
		require.ErrorIs(w.t, w.Keeper.confirm(w.t.Context(), w.state.record(), keepDev(3).ID()), errNotConfirmable)
		w.pass(23 * time.Hour)
		w.configure(keepDev(30))
		w.pass(3 * expiry.Day)
		require.Equal(w.t, 30, w.kept())
		require.Len(w.t, w.state.History(), 1)
	})
}

func TestLongerRulesApplyAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.configure(keepDev(7))
		w.confirm()
		w.configure(keepDev(14))
		require.Equal(w.t, 14, w.kept())
		w.configure(nil)
		require.Equal(w.t, -1, w.kept())
		require.Len(w.t, w.state.History(), 3, "a node that was down must apply the shorter ones")
		serial := w.state.record().Serial
		w.pass(expiry.Day)
		require.Equal(w.t, serial, w.state.record().Serial, "without rules nothing is committed")
	})
}

func TestAllNodesMustAgree(t *testing.T) {
	inWorld(t, func(w *world) {
		w.publishTheirs("another")
		w.Set(keepDev(7))
		w.pass(2 * expiry.Day)
		require.Equal(w.t, []string{"b"}, w.Status().Differing)
		require.Nil(w.t, w.Status().Pending)

		w.other.SetDown(true)
		w.pass(2 * expiry.Day)
		require.Equal(w.t, []string{"b"}, w.Status().Pending.WaitsFor)
		require.Equal(w.t, -1, w.kept())

		w.other.SetDown(false)
		w.configure(keepDev(7))
		w.other.SetDown(true) // It has had the rules.
		w.pass(Delay + 10*time.Minute)
		require.Equal(w.t, 7, w.kept())

		w.other.SetDown(false)
		w.publishTheirs(keepDev(30).ID())
		w.pass(3 * expiry.Day)
		require.Equal(w.t, 10, w.kept(), "nothing more expires while a node has longer rules")
	})
}

func TestWrongClockShortensNothing(t *testing.T) {
	for _, by := range []time.Duration{20 * time.Hour, 365 * expiry.Day, -365 * expiry.Day} {
		for _, atStart := range []bool{false, true} {
			inWorld(t, func(w *world) {
				wrongFor := func(d time.Duration) {
					w.ahead.Store(int64(by))
					for end := time.Now().Add(d); time.Now().Before(end); w.pass(time.Hour) {
						require.True(w.t, w.kept() == -1 || w.kept() >= 7, "%s: %d days", by, w.kept())
					}
					w.ahead.Store(0)
				}
				if atStart {
					w.ahead.Store(int64(by))
				}
				w.configure(keepDev(7))
				for range 2 {
					wrongFor(22 * time.Hour)
					w.restart(0)
					w.pass(17 * time.Hour)
					require.True(w.t, w.kept() == -1 || w.kept() >= 7, "%s: %d days", by, w.kept())
				}
				w.pass(2 * expiry.Day)
				require.Contains(w.t, []int{7, 8}, w.kept(), "%s", by)
			})
		}
	}
}

func TestStateRejectsOtherCommands(t *testing.T) {
	s := NewState()
	require.Empty(t, s.Apply([]byte(`{"version":1,"serial":1}`)))
	require.NotEmpty(t, s.Apply([]byte(`{"version":1,"serial":1}`)), "a deposed leader's")
	require.NotEmpty(t, s.Apply([]byte(`{`)))
	require.Error(t, s.Reads([]byte(`{"version":2}`)))
	require.Error(t, s.Restore([]byte(`{"version":2}`)))
	require.EqualValues(t, 1, s.record().Serial)
}

// crowded is a Store with a series in each of 1<<8 shards, of which only a few fit into memory at once.
type crowded struct{ Store }

func (crowded) Select(_ context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	var all []chunk.Series
	for range sel.Shards.Overlapping(8).All() {
		if err := sel.Take(pieceBytes / 8); err != nil {
			return nil, errors.Join(errors.New("select"), err)
		}
		all = append(all, chunk.Series{Labels: series.FromStrings("__name__", "m", "env", "dev")})
	}
	return chunk.SetOf(all), nil
}

func TestPreviewKeepsToItsLimits(t *testing.T) {
	all := &series.ShardSet{}
	all.Add(0)
	for budget, want := range map[int64]Effect{
		2 * previewBytes: {Series: 256, Examples: []string{"m"}},
		pieceBytes:       {Series: 8, AtLeast: true, Examples: []string{"m"}},
	} {
		c := counter{store: crowded{}, policy: asOf(keepDev(7), time.Now()), own: all, budget: budget}
		require.NoError(t, c.count(t.Context(), 0, 0))
		require.Equal(t, want, c.effect)
	}
}
