package wire

import (
	"context"
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

var _ leaf.Pager = (*Remote)(nil)

// Page receives the whole page before it calls use. So a reader that is slow, or waits for another node, holds none of this
// node's budget.
func (r *Remote) Page(ctx context.Context, sel series.Selector, maxBytes int64, use func(chunk.Page) error) error {
	a, err := r.ask(ctx, methodPage, &request{selector: sel, sets: [][]Matcher{nil}, maxBytes: maxBytes}, nil)
	if err != nil {
		return err
	}
	defer a.close()

	end, err := a.pageEnd()
	if err != nil {
		return err
	}
	if end < series.Prefixes && sel.Shards.Between(0, end).Len() == 0 {
		return malformed("page that ends at prefix %d, before its shards", end)
	}

	page := chunk.Page{End: end}
	set := &seriesSet{response: a, rows: rowsDecoder{take: a.take}}
	for set.Next() {
		page.Series = append(page.Series, set.At())
	}
	if err := set.Err(); err != nil {
		return err
	}
	return use(page)
}

// pageEnd receives the first batch of a page.
func (a *response) pageEnd() (int, error) {
	body, err := a.next(func() int { return 0 })
	if err != nil {
		return 0, err
	}
	if a.done {
		return 0, malformed("page without an end")
	}

	head, _, err := openBatch(body, a.take)
	if err != nil {
		return 0, err
	}
	d := decode(head)
	end := int(d.UpTo(series.Prefixes))
	return end, d.End()
}

// Extents returns the time ranges in which the node stores the shards together.
func (r *Remote) Extents(ctx context.Context, sel series.Selector) ([]series.Extent, error) {
	return ask(ctx, r, methodExtents, &request{selector: sel, sets: [][]Matcher{nil}}, atMost(maxUnaccounted), extents{})
}

// maxCopyRequest is more than a request with the largest set of shards takes.
const maxCopyRequest = 16 << 10

// serveCopy responds to a request for a page or for extents, without the end.
func (s *Server) serveCopy(ctx context.Context, method string, body []byte, send *sender) (items int, err error) {
	if len(body) > maxCopyRequest {
		return 0, malformed("request of %d bytes", len(body))
	}
	req, err := decodeRequest(method, body)
	if err != nil {
		return 0, err
	}

	if method == methodExtents {
		found, err := s.opts.Pager.Extents(ctx, req.selector)
		if err != nil {
			return 0, err
		}
		return len(found), sendList(send, found, extents{})
	}

	err = s.opts.Pager.Page(leaf.At(ctx, req.by), req.selector, req.maxBytes, func(page chunk.Page) (err error) {
		if err := send.sendBatch(binary.AppendUvarint(nil, uint64(page.End)), nil); err != nil {
			return err
		}
		items, err = send.sendSeries(chunk.SetOf(page.Series))
		return err
	})
	return items, err
}

type extents struct{}

func (extents) append(dst []byte, e series.Extent) []byte {
	dst = binary.AppendVarint(dst, e.Mint)
	dst = binary.AppendVarint(dst, e.Maxt)
	return binary.AppendUvarint(dst, uint64(e.Bytes))
}

func (extents) decode(d *decoder) series.Extent {
	e := series.Extent{Mint: d.Varint(), Maxt: d.Varint(), Bytes: int64(d.UpTo(math.MaxInt64))}
	if e.Mint > e.Maxt {
		d.Failf("extent from %d to %d", e.Mint, e.Maxt)
	}
	return e
}

func (extents) size(e series.Extent) int64 { return int64(unsafe.Sizeof(e)) }
