package wire

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Remote is another node. Each request is a stream of its own.
type Remote struct {
	// OtherRegion leaves out of the requests what only the nodes of this region are told: the kind of their work, and their metrics.
	OtherRegion bool

	open Open
}

var _ leaf.Node = (*Remote)(nil)

// NewRemote returns the node that open connects to.
func NewRemote(open Open) *Remote { return &Remote{open: open} }

// NewRegion returns the other region that open connects to.
func NewRegion(open Open) *Remote { return &Remote{OtherRegion: true, open: open} }

// Select returns the series that match, as soon as the first ones have arrived. The set ends with the context.
func (r *Remote) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	a, err := r.ask(ctx, methodSelect, &request{selector: sel, sets: [][]Matcher{toSend(sel.Matchers)}}, sel.Take)
	if err != nil {
		return nil, err
	}
	set := &seriesSet{response: a, rows: rowsDecoder{take: a.take}}
	if set.fetch(); set.err != nil {
		return nil, set.err
	}
	return set, nil
}

// LabelNames returns the names of the labels of the series that match.
func (r *Remote) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	return ask(ctx, r, methodNames, &request{selector: sel, sets: [][]Matcher{toSend(sel.Matchers)}}, sel.Take, &sortedStrings{})
}

// LabelValues returns the values of one label of the series that match.
func (r *Remote) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	req := &request{selector: sel, name: name, sets: [][]Matcher{toSend(sel.Matchers)}}
	return ask(ctx, r, methodValues, req, sel.Take, &sortedStrings{})
}

// Exemplars returns the exemplars of the series that match all matchers of any of the sets.
func (r *Remote) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	req := &request{selector: series.Selector{Mint: sel.Mint, Maxt: sel.Maxt, Shards: sel.Shards}, sets: make([][]Matcher, len(ms))}
	for i, set := range ms {
		req.sets[i] = toSend(set)
	}
	return ask(ctx, r, methodExemplars, req, atMost(maxUnaccounted), exemplars{})
}

// Metadata returns the metadata of metric families.
func (r *Remote) Metadata(ctx context.Context) ([]frame.Metadata, error) {
	return ask(ctx, r, methodMetadata, &request{}, atMost(maxUnaccounted), metadata{})
}

// Cardinality returns statistics of the selected series.
func (r *Remote) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	method := methodCardinality
	if len(sel.Matchers) > 0 || sel.Mint != sel.Maxt {
		method = methodCount
	}
	found, err := ask(ctx, r, method, &request{selector: sel, sets: [][]Matcher{toSend(sel.Matchers)}}, sel.Take, counts{})
	if err == nil && len(found) != 1 {
		err = malformed("%d counts instead of one", len(found))
	}
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

// maxUnaccounted bounds the size of answers that are not charged to a query.
const maxUnaccounted = 64 << 20

// errTooMuch rejects an answer that is larger than any valid one.
var errTooMuch = errors.New("the answer is too large")

func atMost(bytes int64) func(int64) error {
	return func(n int64) error {
		if bytes -= n; bytes < 0 {
			return errTooMuch
		}
		return nil
	}
}

// response is a stream of results that is being received.
type response struct {
	ctx  context.Context
	conn ClientConn
	take func(int64) error
	done bool               // The end has arrived.
	size int64              // of all batches
	see  func(leaf.Reading) // nil once it was called
	read leaf.Reading

	otherRegion bool
}

func (r *Remote) ask(ctx context.Context, method string, req *request, take func(int64) error) (*response, error) {
	if take == nil {
		take = func(int64) error { return nil }
	}
	conn, err := r.open(ctx, method)
	if err != nil {
		return nil, err
	}
	s := sender{conn: conn}
	req.by, req.rule = leaf.PlannedOf(ctx), leaf.IsForRule(ctx) && !r.OtherRegion
	req.cheap = leaf.IsForCheapRule(ctx) && !r.OtherRegion
	req.selector.Bulk = req.selector.Bulk && !r.OtherRegion
	if err := s.send(kindRequest, appendRequest(nil, method, req)); err != nil {
		conn.Close()
		return nil, because(ctx, err)
	}
	a := &response{ctx: ctx, conn: conn, take: take, see: leaf.ObserverOf(ctx), otherRegion: r.OtherRegion}
	a.conn = received{conn, &a.read.Received}
	return a, nil
}

// received counts the bytes that are received.
type received struct {
	ClientConn
	bytes *int64
}

// Recv receives a message.
func (r received) Recv(dst []byte) ([]byte, error) {
	msg, err := r.ClientConn.Recv(dst)
	*r.bytes += int64(len(msg))
	return msg, err
}

// close ends the request, and reports the node's work.
func (a *response) close() {
	a.conn.Close()
	if a.see != nil {
		a.see(a.read)
		a.see = nil
	}
}

// because returns the context's error if it has ended, since that caused the other one.
func because(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// next returns the next batch, or nil at the end. The end must count as many items as have arrived.
func (a *response) next(items func() int) ([]byte, error) {
	kind, body, err := receive(a.conn, maxBody, a.take)
	switch {
	case err != nil:
		return nil, because(a.ctx, err)
	case kind == kindBatch:
		a.size += int64(len(body))
		return body, nil
	case kind == kindFailure:
		return nil, because(a.ctx, decodeFailure(body))
	case kind != kindEnd:
		return nil, malformed("kind %d in a response", kind)
	}
	a.done = true

	// The handler returns at once, so there is nothing to cancel. A region says only now what its response lacks.
	if _, err := a.conn.Recv(nil); a.otherRegion && err != nil && !errors.Is(err, io.EOF) {
		return nil, because(a.ctx, err)
	}

	said, err := decodeEnd(body, items())
	said.Received = a.read.Received
	a.read = said
	a.close()
	return nil, err
}

// ask requests a list.
func ask[T any](ctx context.Context, r *Remote, method string, req *request, take func(int64) error, c codec[T]) ([]T, error) {
	a, err := r.ask(ctx, method, req, take)
	if err != nil {
		return nil, err
	}
	defer a.close()
	var items []T
	for {
		body, err := a.next(func() int { return len(items) })
		if err == nil && a.done {
			return items, nil
		}
		if err == nil {
			items, err = decodeList(items, body, c, a.take)
		}
		if err != nil {
			return nil, err
		}
	}
}

// seriesSet returns the series of an answer as they arrive. Their memory stays valid.
type seriesSet struct {
	*response
	rows   rowsDecoder
	ready  []chunk.Series
	at     int
	err    error
	closed bool
}

// Next moves to the next series.
func (s *seriesSet) Next() bool {
	if s.at+1 > len(s.ready) && !s.closed {
		s.fetch()
	}
	s.at++
	return s.at <= len(s.ready)
}

// fetch receives the next series, or the end.
func (s *seriesSet) fetch() {
	s.ready, s.at = nil, 0
	for len(s.ready) == 0 && s.err == nil && !s.done {
		var body []byte
		if body, s.err = s.next(func() int { return s.rows.series }); s.err != nil {
			break
		}
		if s.done {
			if s.rows.more {
				s.err = fmt.Errorf("%w within a series", errCut)
			}
			break
		}
		s.ready, s.err = s.rows.decode(body)
	}
	if s.err != nil {
		s.ready = nil
		s.close()
	}
}

// At returns the series.
func (s *seriesSet) At() chunk.Series { return s.ready[s.at-1] }

// Err returns what ended the set early.
func (s *seriesSet) Err() error { return s.err }

// Close ends the request.
func (s *seriesSet) Close() error {
	s.closed = true
	s.close()
	return nil
}
