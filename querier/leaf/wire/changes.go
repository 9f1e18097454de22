package wire

import (
	"context"
	"encoding/binary"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// changesResponse is what a node reports about its changes.
type changesResponse struct {
	now   changes.Stamp
	spans []series.Span
}

// Changes returns a stamp of the node's present state, and what has changed since the given one.
func (r *Remote) Changes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	return r.changes(ctx, methodChanges, since)
}

// Writes is like Changes for the writes to the node's WAL. The node must support protocol 7.
func (r *Remote) Writes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	return r.changes(ctx, methodWrites, since)
}

// historyLists is the number of items in a response to methodHistory: the added, the copied and the rewritten times.
const historyLists = 3

// History returns the node's changes by cause.
func (r *Remote) History(ctx context.Context, since changes.Stamp) (changes.History, error) {
	all, err := ask(ctx, r, methodHistory, &request{since: since}, atMost(maxChangesResponse), tellings{})
	switch {
	case err != nil:
		return changes.History{}, err
	case len(all) != historyLists:
		return changes.History{}, malformed("%d lists of changes instead of %d", len(all), historyLists)
	}
	return changes.History{Now: all[0].now, Added: all[0].spans, Copied: all[1].spans, Rewritten: all[2].spans}, nil
}

func (r *Remote) changes(ctx context.Context, method string, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	req := &request{since: since}
	if method == methodChanges && !r.OtherRegion {
		req.metrics = changes.MetricsOf(ctx)
	}
	all, err := ask(ctx, r, method, req, atMost(maxChangesResponse), tellings{})
	switch {
	case err != nil:
		return changes.Stamp{}, nil, err
	case len(all) != 1:
		return changes.Stamp{}, nil, malformed("%d stamps instead of one", len(all))
	}
	return all[0].now, all[0].spans, nil
}

// changes answers without waiting in the queue: it takes less time than a turn, and saves the other node one.
func (s *Server) changes(ctx context.Context, method string, body []byte, send *sender) (int, error) {
	req, err := decodeRequest(method, body)
	if err != nil {
		return 0, err
	}
	if method == methodHistory {
		h, err := leaf.HistoryOf(ctx, s.opts.Node, req.since)
		if err != nil {
			return 0, err
		}
		return historyLists, sendList(send, []changesResponse{{h.Now, h.Added}, {h.Now, h.Copied}, {h.Now, h.Rewritten}}, tellings{})
	}

	read := leaf.ChangesOf
	if method == methodWrites {
		read = leaf.WritesOf
	}
	ctx = changes.ForMetrics(ctx, req.metrics)
	var t changesResponse
	if t.now, t.spans, err = read(leaf.At(ctx, req.by), s.opts.Node, req.since); err != nil {
		return 0, err
	}
	return 1, sendList(send, []changesResponse{t}, tellings{})
}

// maxChangesResponse is more than the most spans take.
const maxChangesResponse = 64 << 10

type tellings struct{}

func (tellings) append(dst []byte, t changesResponse) []byte {
	dst = appendStamp(dst, t.now)
	dst = binary.AppendUvarint(dst, uint64(len(t.spans)))
	for _, s := range t.spans {
		dst = binary.AppendVarint(dst, s.Mint)
		dst = binary.AppendVarint(dst, s.Maxt)
	}
	return dst
}

func (tellings) decode(d *decoder) changesResponse {
	t := changesResponse{now: d.stamp()}
	n := d.Count(2)
	if n > changes.MaxSpans {
		d.Failf("%d spans", n)
		return t
	}
	for range n {
		t.spans = append(t.spans, series.Span{Mint: d.Varint(), Maxt: d.Varint()})
	}
	return t
}

func (tellings) size(t changesResponse) int64 { return 64 + 16*int64(len(t.spans)) }

func appendStamp(dst []byte, s changes.Stamp) []byte {
	return binary.AppendUvarint(binary.LittleEndian.AppendUint64(dst, s.Life), s.Count)
}

func (d *decoder) stamp() (s changes.Stamp) {
	if b := d.Bytes(8); b != nil {
		s.Life = binary.LittleEndian.Uint64(b)
	}
	s.Count = d.Uvarint()
	return s
}

func appendMetrics(dst []byte, metrics []changes.Metric) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(metrics)))
	for _, m := range metrics {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(m))
	}
	return dst
}

func (d *decoder) metrics() (metrics []changes.Metric) {
	for range d.UpTo(changes.MaxMetrics) {
		metrics = append(metrics, changes.Metric(d.Uint64()))
	}
	return metrics
}
