package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The clients pause for a random time of up to these.
	maxWritePause = 10 * time.Second
	maxQueryPause = 20 * time.Second
	// One batch in lateBatches is up to maxLateness old.
	lateBatches = 10
	maxLateness = 3 * oneDay
	// backfillBatches are written for a day on which no client ran.
	backfillBatches = 4
	requestTimeout  = 20 * time.Second

	monthRuleInterval = 15 * time.Second
	monthRules        = `
name: month
interval: 15s
rules:
- {record: ruled, expr: time()}
- {alert: Always, expr: ruled > 0}
- {alert: Silenced, expr: vector(1)}
- {alert: Odd, expr: pushed % 2 == 1}
`
)

// historyAges are the days before the month that have samples. Each of monthRetentions ends among them.
var historyAges = []time.Duration{80 * oneDay, 65 * oneDay, 50 * oneDay, 35 * oneDay, 25 * oneDay, 10 * oneDay}

// monthLoad is the state of the clients.
type monthLoad struct {
	targets atomic.Pointer[[]*simNode]
	cancel  context.CancelFunc // nil before the first start
	clients sync.WaitGroup
}

func (l *monthLoad) setTargets(nodes []*simNode) { l.targets.Store(new(slices.Clone(nodes))) }

// install gives a new cluster its history, a silence and its rules.
func (m *month) install() {
	m.model.expire()
	for _, age := range historyAges {
		m.backfill(time.Now().Add(-age))
	}
	m.flushAll()
	if m.aged != nil {
		m.writeAgedHistory()
	}

	nextYear := time.Now().AddDate(1, 0, 0).Format(time.RFC3339)
	m.command("/api/v2/silences", fmt.Sprintf(`{"matchers":[{"name":"alertname","value":"Silenced"}],"endsAt":%q}`, nextYear))
	m.command("/config/v1/rules/team", monthRules)
	m.model.noteShutdown(m.began)
}

// backfill writes samples of a past time.
func (m *month) backfill(at time.Time) {
	spacing := time.Minute
	if m.aged != nil { // Each sample has a window to itself, so downsampling keeps it.
		spacing = 2 * agedWindow
	}

	rng := m.forkRandom()
	for i := range backfillBatches {
		m.writeBatch(m.t.Context(), rng, at.Add(-time.Duration(i)*spacing))
	}
}

// backfillAtRandom adds one batch at a past time, either as a late write or as an import of chunks. It is called just before the
// events that could make a node forget the change, or take it for one that adds no samples.
func (m *month) backfillAtRandom() {
	rng := rand.New(rand.NewPCG(m.backfills.Uint64(), 0))
	at := time.Now().Add(-upTo(rng, maxLateness))
	if rng.IntN(2) == 0 {
		m.writeBatch(m.t.Context(), rng, at)
		return
	}

	number, keys, _ := m.ledger.batch(rng, at)
	m.retry(m.t.Context(), rng, fmt.Sprint("the import of batch ", number), func(n *simNode) error {
		err := n.sendChunks(m.ledger.chunks(keys))
		if err == nil {
			m.ledger.acknowledge(keys)
			m.note("batch %d imported by %s", number, n.name)
		}
		return err
	})
}

func (m *month) flushAll() {
	for _, n := range m.nodes {
		m.must("flush", n.request(http.MethodPost, "/api/v1/admin/storage/flush", "", nil))
	}
}

// forkRandom returns a generator for choices whose number depends on timing, which must not disturb those of the step.
func (m *month) forkRandom() *rand.Rand { return rand.New(rand.NewPCG(m.faults.Uint64(), 0)) }

func (m *month) startLoad() {
	ctx, cancel := context.WithCancel(context.Background())
	m.load.cancel = cancel
	for _, client := range []func(context.Context, *rand.Rand){m.keepWriting, m.keepQuerying} {
		rng := m.forkRandom()
		m.load.clients.Go(func() { client(ctx, rng) })
	}
	m.startOrderlyClients()
}

func (m *month) stopLoad() {
	if m.load.cancel != nil {
		m.load.cancel()
		m.stopOrderlyClients()
		m.load.clients.Wait()
	}
}

func upTo(rng *rand.Rand, d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }

func (m *month) keepWriting(ctx context.Context, rng *rand.Rand) {
	for pause(ctx, upTo(rng, maxWritePause)) {
		at := time.Now()
		if rng.IntN(lateBatches) == 0 {
			at = at.Add(-upTo(rng, maxLateness))
		}
		m.writeBatch(ctx, rng, at)
	}
}

func (m *month) writeBatch(ctx context.Context, rng *rand.Rand, at time.Time) {
	number, keys, body := m.ledger.batch(rng, at)
	m.retry(ctx, rng, fmt.Sprint("batch ", number), func(n *simNode) error {
		err := n.request(http.MethodPost, "/api/v1/import/prometheus", body, nil)
		if err == nil {
			m.ledger.acknowledge(keys)
			m.note("batch %d acknowledged by %s", number, n.name)
		}
		return err
	})
}

// keepQuerying reads random ranges: recent ones, those that get late samples, and any that the retention keeps.
func (m *month) keepQuerying(ctx context.Context, rng *rand.Rand) {
	for pause(ctx, upTo(rng, maxQueryPause)) {
		m.retry(ctx, rng, "a query", func(n *simNode) error {
			p := m.model.kept()
			reach := []time.Duration{5 * time.Minute, maxLateness, p.to.Sub(p.from)}[rng.IntN(3)]
			length := max(upTo(rng, reach), time.Second)
			p.from = p.to.Add(-length)
			if rng.IntN(2) == 0 {
				p.to = p.to.Add(-upTo(rng, length/2))
			}

			if rng.IntN(2) == 0 {
				return m.checkCount(n, p)
			}
			return m.checkSamples(n, p)
		})
		if m.aged != nil {
			m.retry(ctx, rng, "a query of the history", func(n *simNode) error { return m.checkAgedQuery(n, m.drawAgedQuery(rng)) })
		}
	}
}

// retry tries a request on one node after another until it succeeds. It must do so in time, and never be a client error.
func (m *month) retry(ctx context.Context, rng *rand.Rand, what string, attempt func(*simNode) error) {
	began := time.Now()
	for turn := rng.Uint32(); ; turn++ {
		targets := *m.load.targets.Load()
		n := targets[turn%uint32(len(targets))]
		err := attempt(n)
		if err == nil {
			return
		}

		m.note("%s fails on %s: %v", what, n.name, err)
		refusal, refused := errors.AsType[*statusError](err)
		if refused && refusal.code < http.StatusInternalServerError || m.model.overdue(began) {
			m.fail("%s is given up after %s: %s: %v", what, time.Since(began), n.name, err)
			return
		}
		if !pause(ctx, time.Second) {
			return
		}
	}
}

// statusError is a response other than 2xx.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprint(e.code, " ", e.body) }

// request calls the node's HTTP API, and decodes the response into result unless that is nil.
func (n *simNode) request(method, path, body string, result any) error {
	p := n.running()
	if p == nil {
		return errors.New("connection refused")
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	// A client gives up even if the handler is stuck on a disk.
	response := make(chan *httptest.ResponseRecorder, 1)
	go func() { response <- p.do(ctx, method, path, strings.NewReader(body)) }()
	var w *httptest.ResponseRecorder
	select {
	case w = <-response:
	case <-ctx.Done():
	}

	switch {
	case !n.runs(p):
		return errors.New("connection reset")
	case ctx.Err() != nil:
		return ctx.Err()
	case w.Code >= http.StatusMultipleChoices:
		return &statusError{w.Code, strings.TrimSpace(w.Body.String())}
	case result == nil:
		return nil
	}
	return json.Unmarshal(w.Body.Bytes(), result)
}
