package wire

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
)

// Limits are a node's limits for requests of other nodes.
type Limits interface {
	// Admit waits in the queue until the request may run. It returns the request's new context.
	Admit(ctx context.Context) (context.Context, *Admission, error)
	// Failure converts an error for the other node.
	Failure(err error) leaf.Failure
}

// ErrRequeued is the cause with which Limits may cancel the context of a request before Admission.Worked has returned. The request
// is then admitted once more, with a context for which IsRequeued is true.
var ErrRequeued = errors.New("the request has outlasted the slot for small queries")

type requeuedKey struct{}

// IsRequeued reports whether a request is admitted for the second time.
func IsRequeued(ctx context.Context) bool { return ctx.Value(requeuedKey{}) != nil }

// Admission is what a running request may use.
type Admission struct {
	// Take is called before memory is allocated.
	Take func(bytes int64) error
	// Matchers compiles matchers, within the limits for regular expressions.
	Matchers func([]Matcher) ([]*labels.Matcher, error)
	// Compute prepares an evaluation over the series that the matchers select: it sets this node's limits, Take
	// included. The context ends if the node stops the evaluation; done is called at its end.
	Compute func(ctx context.Context, ms []*labels.Matcher, p *eval.Params) (_ context.Context, done func())
	// Worked ends the request's turn before the answer is sent, which may be slow. It may be called again.
	Worked func()
	// Close ends the request's turn and releases its memory.
	Close func()
}

// ServerOptions of a Server; Node and Limits are needed.
type ServerOptions struct {
	Node   leaf.Node
	Limits Limits
	// MergeLimits apply to requests with sources (see leaf.Planned), which Node.Partial must then support. They need
	// their own queue, since they wait for other nodes' Limits. If nil, the server has no handler for such requests.
	MergeLimits Limits
	// Pager serves copies, which Limits do not apply to. If nil, the server has no handlers for them.
	Pager leaf.Pager

	Registerer prometheus.Registerer // May be nil.
}

// Server answers other nodes.
type Server struct {
	opts    ServerOptions
	metrics *metrics
}

// NewServer returns a Server.
func NewServer(opts ServerOptions) *Server {
	return &Server{opts: opts, metrics: newMetrics(opts.Registerer)}
}

// Handlers returns the handlers by method.
func (s *Server) Handlers() map[string]Handler {
	all := map[string]Handler{}
	for method, do := range map[string]do{
		methodSelect:    (*call).selects,
		methodPartial:   (*call).partial,
		methodMerge:     (*call).partial,
		methodNames:     (*call).names,
		methodValues:    (*call).values,
		methodExemplars: (*call).exemplars,
		methodMetadata:  (*call).metadata,
		methodChanges:   nil, // See answer.
		methodWrites:    nil,
		methodHistory:   nil,
		methodPage:      nil,
		methodExtents:   nil,

		methodCardinality: (*call).cardinality,
		methodCount:       (*call).cardinality,
	} {
		all[method] = func(ctx context.Context, c Conn) error { return s.serve(ctx, c, method, do) }
	}
	if s.opts.MergeLimits == nil {
		delete(all, methodMerge)
	}
	if s.opts.Pager == nil {
		delete(all, methodPage)
		delete(all, methodExtents)
	}
	return all
}

// call is one request that is being answered.
type call struct {
	*request
	*sender
	*Admission
	node leaf.Node
	// sets are the matchers, compiled.
	sets [][]*labels.Matcher
}

// do sends the answer without its end, and returns how many items it has.
type do func(*call, context.Context) (items int, err error)

func (s *Server) serve(ctx context.Context, c Conn, method string, do do) error {
	begin := time.Now()
	kind, body, err := receive(c, maxRequest, nil)
	if err == nil && kind != kindRequest {
		err = malformed("kind %d instead of a request", kind)
	}
	if err != nil {
		return err
	}
	out := &counted{Conn: c, bytes: s.metrics.sent}
	send := &sender{conn: out}
	var read leaf.Reading
	var stamp changes.Stamp
	ctx = leaf.Observe(ctx, func(r leaf.Reading) { read = r })
	items, waited, err := s.answer(ctx, method, body, func(c *call, ctx context.Context) (int, error) {
		stamp = c.stamp(ctx, method)
		return do(c, ctx)
	}, send)
	s.metrics.observe(method, err, begin)
	read.Waited, read.Stamp = waited, stamp
	read.Worked += time.Since(begin) - waited - out.took
	switch {
	case send.broken != nil:
		return send.broken
	case err != nil:
		return send.send(kindFailure, appendFailure(nil, s.failure(err)))
	}
	return send.send(kindEnd, appendEnd(nil, items, read))
}

// stamp returns the node's stamp for a query that reads samples, so that caching its result needs no further request. It
// returns zero for other requests.
func (c *call) stamp(ctx context.Context, method string) changes.Stamp {
	node, ok := c.node.(leaf.Changer)
	if !ok || c.by.Epoch == 0 || method != methodSelect && method != methodPartial && method != methodMerge {
		return changes.Stamp{}
	}
	now, _, err := node.Changes(ctx, changes.Stamp{})
	if err != nil {
		return changes.Stamp{}
	}
	return now
}

// failure converts an error for the other node.
func (s *Server) failure(err error) leaf.Failure {
	var refused *leaf.Failure
	if errors.As(err, &refused) && (refused.Stale || refused.Lacks != nil) {
		s.metrics.stale.Inc()
		return *refused
	}
	return s.opts.Limits.Failure(err)
}

// requestFactor is about how much memory a byte of a request takes once it is decoded and compiled.
const requestFactor = 16

// sourceBytes is about the memory of a decoded source, nearly all of which is its set of shards.
const sourceBytes = 8 << 10

// answer waits in the queue, and sends the answer without its end.
func (s *Server) answer(ctx context.Context, method string, body []byte, do do, send *sender) (items int, waited time.Duration, err error) {
	if err := ctx.Err(); err != nil {
		return 0, 0, err
	}
	if method == methodChanges || method == methodWrites || method == methodHistory {
		items, err = s.changes(ctx, method, body, send)
		return items, 0, err
	}
	if method == methodPage || method == methodExtents {
		items, err = s.serveCopy(ctx, method, body, send)
		return items, 0, err
	}

	items, waited, err = s.answerInTurn(ctx, method, body, do, send)
	if !errors.Is(err, ErrRequeued) || send.broken != nil {
		return items, waited, err
	}
	items, again, err := s.answerInTurn(context.WithValue(ctx, requeuedKey{}, true), method, body, do, send)
	return items, waited + again, err
}

func (s *Server) answerInTurn(ctx context.Context, method string, body []byte, do do, send *sender) (items int, waited time.Duration, err error) {
	begin := time.Now()
	limits := s.opts.Limits
	if method == methodMerge {
		limits = s.opts.MergeLimits
	}
	ctx, admission, err := limits.Admit(withMarks(ctx, body))
	if waited = time.Since(begin); err != nil {
		return 0, waited, err
	}
	defer admission.Close()
	defer panics.Recover(ctx, &err)

	c, err := s.admitted(method, body, send, admission)
	if err != nil {
		return 0, waited, err
	}
	if items, err = do(c, leaf.At(ctx, c.by)); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return items, waited, err
}

// admitted decodes an admitted request within the limits.
func (s *Server) admitted(method string, body []byte, send *sender, admission *Admission) (*call, error) {
	if err := admission.Take(requestFactor * int64(len(body))); err != nil {
		return nil, err
	}
	req, err := decodeRequest(method, body)
	if err != nil {
		return nil, err
	}
	if err := admission.Take(sourceBytes * int64(len(req.by.Sources))); err != nil {
		return nil, err
	}
	c := &call{request: req, sender: send, Admission: admission, node: s.opts.Node}
	for _, set := range req.sets {
		ms, err := admission.Matchers(set)
		if err != nil {
			return nil, err
		}
		c.sets = append(c.sets, ms)
	}
	if len(c.sets) == 1 {
		req.selector.Matchers = c.sets[0]
	}
	req.selector.Take = admission.Take
	return c, nil
}

// endTurn is called before a response that may still fail. A request can only be requeued as long as it has sent nothing.
func (c *call) endTurn(ctx context.Context) error {
	c.Worked()
	return ctx.Err()
}

func (c *call) selects(ctx context.Context) (items int, err error) {
	set, err := c.node.Select(ctx, c.selector)
	if err != nil {
		return 0, err
	}
	defer func() {
		if closeErr := set.Close(); err == nil {
			err = closeErr
		}
	}()
	if err := c.endTurn(ctx); err != nil {
		return 0, err
	}
	return c.sendSeries(set)
}

// sendSeries sends the series of a set in batches, and returns their number.
func (s *sender) sendSeries(set chunk.SeriesSet) (items int, err error) {
	var rows rowsEncoder
	flush := func() error { return rows.send(s) }
	for ; set.Next(); items++ {
		if err := rows.add(set.At(), flush); err != nil {
			return 0, err
		}
	}
	if err := set.Err(); err != nil {
		return 0, err
	}
	return items, flush()
}

// partial computes the whole result before it sends anything.
func (c *call) partial(ctx context.Context) (items int, err error) {
	expr, err := eval.Decode(c.expr, c.sets)
	if err != nil {
		return 0, err
	}
	params := eval.Params{Grid: c.grid, Lookback: c.lookback, PerStep: c.perStep}
	part, err := c.compute(ctx, expr, params)
	if err != nil {
		return 0, err
	}
	if err := c.endTurn(ctx); err != nil {
		return 0, err
	}
	return c.sendPartial(part.Part)
}

func (c *call) sendPartial(part *eval.Part) (groups int, err error) {
	if err := c.sendBatch(appendStatistics(nil, part), nil); err != nil {
		return 0, err
	}
	for piece, n := range part.Set.Pieces(batchBytes) {
		if len(piece) > maxBody-batchBytes {
			return 0, eval.ErrFallback
		}
		if err := c.sendBatch(piece, nil); err != nil {
			return 0, err
		}
		groups += n
	}
	return groups, nil
}

func (c *call) compute(ctx context.Context, expr *eval.Expr, params eval.Params) (*leaf.Partial, error) {
	ctx, done := c.Compute(ctx, c.sets[0], &params)
	defer done()
	c.selector.Take = params.Take
	part, err := c.node.Partial(ctx, c.selector, leaf.Request{Expr: expr, Params: params})
	if ctx.Err() != nil { // The node that asks can't know that this node's own timeout has cut the result short.
		return nil, context.Cause(ctx)
	}
	return part, err
}

func (c *call) names(ctx context.Context) (int, error) {
	names, err := c.node.LabelNames(ctx, c.selector)
	return sendAnswer(c, names, err, &sortedStrings{})
}

func (c *call) values(ctx context.Context) (int, error) {
	values, err := c.node.LabelValues(ctx, c.name, c.selector)
	return sendAnswer(c, values, err, &sortedStrings{})
}

func (c *call) exemplars(ctx context.Context) (int, error) {
	found, err := c.node.Exemplars(ctx, c.selector, c.sets...)
	return sendAnswer(c, found, err, exemplars{})
}

func (c *call) metadata(ctx context.Context) (int, error) {
	found, err := c.node.Metadata(ctx)
	return sendAnswer(c, found, err, metadata{})
}

func (c *call) cardinality(ctx context.Context) (int, error) {
	found, err := c.node.Cardinality(ctx, c.selector)
	return sendAnswer(c, []*cardinality.Counts{found}, err, counts{})
}

func sendAnswer[T any](c *call, items []T, err error, code codec[T]) (int, error) {
	if err != nil {
		return 0, err
	}
	c.Worked()
	return len(items), sendList(c.sender, items, code)
}
