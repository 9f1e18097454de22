package querier

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/scope"
)

// Asker says where a query comes from.
type Asker struct {
	// Client is the address of the client.
	Client string
	// Method and Path are those of the client's HTTP request.
	Method, Path string
	// Node is another node that asks this one because of its own query; zero if there is none.
	Node placement.NodeID
	// Rule is set for queries of rules, and for the requests that other nodes make for them.
	Rule bool
	// Person, Dashboard and Panel are what Grafana says about the request, and IP is the address that it first came from. None of
	// them is verified.
	Person, Dashboard, Panel, IP string
	// GrafanaRule is the UID of the alert or recording rule of Grafana that has sent the request. It is not verified either.
	GrafanaRule string
	// HeaderBytes is the memory of the request's URL and headers.
	HeaderBytes int64
}

type askerKey struct{}

// AskedBy returns a context with the origin of a query, which Running shows.
func AskedBy(ctx context.Context, a Asker) context.Context {
	if a.Rule {
		ctx = leaf.ForRule(ctx)
	}
	return context.WithValue(ctx, askerKey{}, a)
}

func askerOf(ctx context.Context) Asker {
	a, _ := ctx.Value(askerKey{}).(Asker)
	a.Rule = leaf.IsForRule(ctx)
	return a
}

// UserName returns the name under which Running shows the queries of a user, with its tenant if it has one.
func UserName(u *scope.User) string {
	if u == nil {
		return ""
	}
	return cmp.Or(u.Owner(), u.Name)
}

// Running is a query that waits, runs or sends its result, or a request of another node.
type Running struct {
	// ID is unique in the cluster.
	ID string
	Asker
	// User is the UserName of whoever has sent the query or owns the rule. It is empty for requests of other nodes.
	User string
	// Query is the expression, or the selector that another node reads. Long ones are cut.
	Query      string
	Start, End time.Time
	// Step is 0 for an instant query.
	Step    time.Duration
	Began   time.Time
	Waiting bool
	// Samples were read so far. Bytes are held at the moment.
	Samples, Bytes int64
	// Evaluated is the time for which it has held a slot.
	Evaluated time.Duration
	// Sending is set once it has its result.
	Sending bool
}

// shownText is how many bytes of an expression are shown.
const shownText = 4096

// cutMark ends an expression that is shown in part.
const cutMark = "..."

func shownQuery(text string) string { return excerpt.Head(text, shownText, cutMark) }

// running has all running and waiting queries. The scheduler limits their number.
type running struct {
	first  uint64 // makes IDs different after a restart, and on other nodes
	logger *slog.Logger
	mu     struct {
		sync.Mutex
		count uint64
		all   []*job
		// held is the last result of heldBytes.
		held   int64
		heldAt time.Time
	}
}

// job is one of them. Its text is only created when it is shown.
type job struct {
	number    uint64
	place     int // position in the order of arrival
	asker     Asker
	user      *scope.User
	began     time.Time
	account   *Account
	execution *execution // instead of an account
	subject   atomic.Pointer[subject]
	turn      atomic.Bool // It no longer waits.
	sending   atomic.Bool // It has its result.
	request   *Account    // of its HTTP request, or nil
	meter     meter
	stop      context.CancelCauseFunc
}

// subject has the text and times of a job. For a request of another node, it is only known when the request no longer
// waits.
type subject struct {
	text       string
	reads      []*labels.Matcher // instead of a text
	start, end time.Time
	step       time.Duration
}

func newRunning(logger *slog.Logger) *running { return &running{first: rand.Uint64(), logger: logger} }

// enter adds a job until leave is called. End cancels the returned context.
func (r *running) enter(ctx context.Context, j *job) context.Context {
	j.asker, j.user = askerOf(ctx), scope.UserOf(ctx)
	ctx, j.stop = context.WithCancelCause(panics.LogTo(ctx, r.logger, "query", j))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.count++
	j.number, j.place = r.first+r.mu.count, len(r.mu.all)
	r.mu.all = append(r.mu.all, j)
	return ctx
}

func (r *running) leave(j *job) {
	j.stop(nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.mu.all[len(r.mu.all)-1]
	r.mu.all[j.place], last.place = last, j.place
	r.mu.all[len(r.mu.all)-1] = nil
	r.mu.all = r.mu.all[:len(r.mu.all)-1]
}

func subjectOf(text string, q promql.Query) *subject {
	about := &subject{text: text}
	if s, ok := q.Statement().(*parser.EvalStmt); ok {
		about.start, about.end, about.step = s.Start, s.End, s.Interval
	}
	return about
}

// computedFor returns the subject of an evaluation for another node.
func computedFor(ms []*labels.Matcher, g eval.Grid) *subject {
	about := &subject{reads: ms, start: time.UnixMilli(g.Start), end: time.UnixMilli(g.Start + g.Step*int64(g.Steps-1))}
	if g.Steps > 1 {
		about.step = time.Duration(g.Step) * time.Millisecond
	}
	return about
}

func (j *job) id() string { return fmt.Sprintf("%016x", j.number) }

// LogValue returns the expression, or the selector that another node reads.
func (j *job) LogValue() slog.Value { return slog.StringValue(j.show().Query) }

func (j *job) show() Running {
	shown := Running{ID: j.id(), Asker: j.asker, User: UserName(j.user), Began: j.began, Waiting: !j.turn.Load()}
	if s := j.subject.Load(); s != nil {
		shown.Query, shown.Start, shown.End, shown.Step = s.text, s.start, s.end, s.step
		if s.text == "" {
			shown.Query = selectorText(s.reads)
		}
	}
	shown.Query = shownQuery(shown.Query)

	cost := j.meter.cost()
	shown.Evaluated, shown.Samples, shown.Bytes, shown.Sending = cost.Evaluated, cost.Samples, j.held(), j.sending.Load()
	if j.account != nil {
		shown.Samples = j.account.samples.Load()
	}
	return shown
}

func (j *job) held() int64 {
	if j.execution != nil {
		return j.execution.memory.Held()
	}
	return j.account.held()
}

// heldBytes returns the memory of all jobs, without the results that are being sent to clients. Each query on the waitlist asks
// for it, so the sum is kept for a moment.
func (r *running) heldBytes() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.mu.heldAt) < scheduler.PollInterval {
		return r.mu.held
	}

	r.mu.held, r.mu.heldAt = 0, time.Now()
	for _, j := range r.mu.all {
		if !j.sending.Load() {
			r.mu.held += j.held()
		}
	}
	return r.mu.held
}

func (r *running) jobs() []*job {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.mu.all)
}

// Running returns all queries of this node that are in progress, the oldest first.
func (e *Engine) Running() []Running {
	all := e.running.jobs()
	shown := make([]Running, len(all))
	for i, j := range all {
		shown[i] = j.show()
	}
	slices.SortFunc(shown, func(a, b Running) int { return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.ID, b.ID)) })
	return shown
}

// EndedError means that somebody has cancelled the query with End.
type EndedError struct{ After time.Duration }

// Error explains that the query was cancelled on purpose.
func (e *EndedError) Error() string {
	return fmt.Sprintf("the query was ended on request after %s (err-barograph-query-ended)", e.After.Round(time.Millisecond))
}

// End cancels a query of this node, or aborts its response. It returns false if there is none with this ID.
func (e *Engine) End(id string) bool {
	e.running.mu.Lock()
	defer e.running.mu.Unlock()
	i := slices.IndexFunc(e.running.mu.all, func(j *job) bool { return j.id() == id })
	if i < 0 {
		return false
	}
	j := e.running.mu.all[i]
	after := time.Since(j.began)
	e.opts.Logger.Info("Query ended on request", "query", j.show().Query, "client", j.asker.Client, "rule", j.asker.Rule, "after", after)
	j.stop(&Error{Kind: Canceled, Err: &EndedError{After: after}})
	if j.sending.Load() && j.request != nil && j.request.abort != nil {
		j.request.abort()
	}
	return true
}
