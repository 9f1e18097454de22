package scheduler

import (
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/querier/leaf"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errRejected = errors.New("rejected")

func newTestScheduler(opts Options) *Scheduler {
	opts.Reject = func(Limit, int64, string) error { return errRejected }
	opts.EvaluatingBytes = func() int64 { return 0 }
	opts.Requeued, opts.Coalesced = prometheus.NewCounter(prometheus.CounterOpts{}), prometheus.NewCounter(prometheus.CounterOpts{})
	return New(opts)
}

func TestSmallSlotsReplaceOneRegularSlot(t *testing.T) {
	for name, tc := range map[string]struct{ concurrency, asked, regular, small int }{
		"none are asked for":       {concurrency: 4, regular: 4},
		"one":                      {concurrency: 4, asked: 1, regular: 3, small: 1},
		"several":                  {concurrency: 4, asked: 4, regular: 3, small: 4},
		"two regular slots remain": {concurrency: 2, asked: 1, regular: 2},
	} {
		q := newTestScheduler(Options{MaxConcurrency: tc.concurrency}).NewQueueSet(QueueSetOptions{SmallSlots: tc.asked}).Clients
		require.Equal(t, tc.regular, q.Slots-q.SmallSlots, name)
		require.Equal(t, tc.small, q.SmallSlots, name)
	}
}

func TestOnlyClientsCountAsHeldUp(t *testing.T) {
	s := newTestScheduler(Options{MaxConcurrency: 1})
	rules := s.ConsumerOf(leaf.ForRule(t.Context()))
	s.CountRejection(rules)
	s.CountQuery(rules, LongWait, 0)
	s.CountQuery(nil, time.Minute, time.Minute)
	require.False(t, s.HeldUpWithin(time.Hour))

	s.CountQuery(nil, LongWait, 0)
	require.True(t, s.HeldUpWithin(time.Hour))
}
