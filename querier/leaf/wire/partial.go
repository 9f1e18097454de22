package wire

import (
	"context"
	"encoding/binary"
	"math"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// Partial has the node compute an aggregation over the series that match: its own, or those of the plan's sources.
func (r *Remote) Partial(ctx context.Context, sel series.Selector, q leaf.Request) (*leaf.Partial, error) {
	req := &request{
		selector: sel,
		expr:     q.Encoded, grid: q.Params.Grid, lookback: q.Params.Lookback, perStep: q.Params.PerStep,
	}
	for _, s := range q.Expr.Selections(q.Params) {
		req.sets = append(req.sets, toSend(s.Matchers))
	}
	method := methodPartial
	if len(leaf.PlannedOf(ctx).Sources) > 0 {
		method = methodMerge
	}
	a, err := r.ask(ctx, method, req, sel.Take)
	if err != nil {
		return nil, err
	}
	defer a.close()
	part, err := a.partial(q.Expr)
	if err != nil {
		return nil, err
	}
	return &leaf.Partial{Part: part, Received: a.size, Elsewhere: part.Read}, nil
}

// partial reads an answer: its statistics, and then its groups.
func (a *response) partial(x *eval.Expr) (*eval.Part, error) {
	var part *eval.Part
	var sets []*partial.Set
	groups := 0
	for {
		body, err := a.next(func() int { return groups })
		switch {
		case err != nil:
			return nil, err
		case a.done && len(sets) == 0:
			return nil, malformed("a partial result without groups")
		case a.done:
			set, ok := partial.Merge(sets...)
			if !ok {
				return nil, malformed("partial results of different expressions")
			}
			part.Set = set
			return part, nil
		}
		head, err := a.head(body)
		if err != nil {
			return nil, err
		}
		if part == nil {
			if part, err = decodeStatistics(head, x, a.take); err != nil {
				return nil, err
			}
			continue
		}
		set, err := partial.Decode(head, a.take)
		if err != nil {
			return nil, err
		}
		groups += len(set.Groups)
		sets = append(sets, set)
	}
}

// head returns the head of a batch that has no rows.
func (a *response) head(body []byte) ([]byte, error) {
	head, rows, err := openBatch(body, a.take)
	if err == nil && len(rows) > 0 {
		err = malformed("rows in a partial result")
	}
	return head, err
}

// The flags of the statistics.
const (
	flagDropped = 1 << iota
	flagDiffer
)

func appendStatistics(dst []byte, p *eval.Part) []byte {
	for _, n := range []int64{int64(p.Read), p.Samples, p.NewSamples, p.Points, p.Bytes} {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	flags := byte(0)
	if p.Dropped != nil {
		flags |= flagDropped
	}
	if p.Differ {
		flags |= flagDiffer
	}
	dst = fields.AppendText(append(dst, flags), p.Dropped)
	dst = binary.AppendUvarint(dst, uint64(len(p.Steps.Samples)))
	for i, n := range p.Steps.Samples {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(n)), uint64(p.Steps.NewSamples[i]))
	}
	notes := eval.Notes(p.Annotations)
	dst = binary.AppendUvarint(dst, uint64(len(notes)))
	for _, n := range notes {
		info := byte(0)
		if n.Info {
			info = 1
		}
		dst = fields.AppendText(binary.AppendUvarint(append(dst, info), uint64(n.Place)), n.Text)
	}
	return dst
}

func decodeStatistics(b []byte, x *eval.Expr, take func(int64) error) (*eval.Part, error) {
	const noteBytes = 128
	d := decode(b)
	p := &eval.Part{Read: int(d.number()), Samples: d.number(), NewSamples: d.number(), Points: d.number(), Bytes: d.number()}
	flags, dropped := d.Byte(), d.labels()
	if flags > flagDropped|flagDiffer || flags&flagDropped == 0 && (len(dropped) > 0 || flags != 0) {
		d.Failf("flags %d of statistics", flags)
	}
	if p.Differ = flags&flagDiffer != 0; flags&flagDropped != 0 {
		p.Dropped = append(series.Labels{}, dropped...)
	}
	if steps := d.Count(2); steps > 0 {
		if err := take(2 * 8 * int64(steps)); err != nil {
			return nil, err
		}
		p.Steps = eval.Statistics{Samples: make([]int64, steps), NewSamples: make([]int64, steps)}
		for i := range steps {
			p.Steps.Samples[i], p.Steps.NewSamples[i] = d.number(), d.number()
		}
	}
	var notes []eval.Note
	for range d.Count(3) {
		info := d.Byte()
		if info > 1 {
			d.Failf("annotation of level %d", info)
		}
		n := eval.Note{Info: info == 1, Place: int(d.number()), Text: string(d.Text())}
		if d.Err() != nil {
			break
		}
		if err := take(noteBytes + int64(len(n.Text))); err != nil {
			return nil, err
		}
		notes = append(notes, n)
	}
	if err := d.End(); err != nil {
		return nil, err
	}
	var ok bool
	if p.Annotations, ok = x.Annotate(notes); !ok {
		return nil, malformed("annotation of an unknown expression")
	}
	return p, nil
}

// number reads a count. Sums of counts don't overflow.
func (d *decoder) number() int64 {
	n := d.Uvarint()
	if n > math.MaxInt64>>16 {
		d.Failf("count %d is too large", n)
		return 0
	}
	return int64(n)
}
