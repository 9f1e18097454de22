package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// incoming is the receiver's end of a stream. Except for flight and answers it belongs to the receiving goroutine.
type incoming struct {
	*Receiver
	conn   Conn
	line   *line
	table  table[entry]
	modes  table[delta.Mode] // has the same pages as table; within an entry, padding would double their size
	flight *flight
	acks   *ackQueue

	frame frame.Frame // the current one
	sets  []series.Labels
	owned []series.Ref
}

// empty clears the current frame, and frees its memory if that is large.
func (in *incoming) empty() {
	f := &in.frame
	if cap(f.Refs) > maxPooled || cap(f.Series)+cap(f.Histograms)+cap(f.Exemplars)+cap(f.Metadata) > maxPooled/4 {
		*f = frame.Frame{}
	}
	f.Reset()
}

func (r *Receiver) newIncoming(conn Conn, l *line) *incoming {
	return &incoming{
		Receiver: r, conn: conn, line: l,
		table:  table[entry]{limit: uint32(r.opts.MaxRefs)},
		modes:  table[delta.Mode]{limit: uint32(r.opts.MaxRefs)},
		flight: newFlight(r.opts.InFlightBytes), acks: newAckQueue(conn, l),
	}
}

// serve serves the stream until it ends.
func (in *incoming) serve(ctx context.Context) error {
	quit, sent := make(chan struct{}), make(chan error, 1)
	go func() { sent <- in.acks.run(quit) }()
	stop := context.AfterFunc(ctx, in.flight.abandon) // The disk may never answer.
	err := in.receive(ctx)
	in.flight.land()
	stop()
	close(quit)
	failed := <-sent
	if !errors.Is(err, io.EOF) {
		return err
	}
	if failed == nil {
		failed = in.conn.CloseSend()
	}
	return failed
}

// receive reads messages until the stream ends. io.EOF means a regular end.
func (in *incoming) receive(ctx context.Context) error {
	var msg []byte
	var frames []numbered
	for {
		var err error
		if msg, err = in.conn.Recv(msg); err != nil {
			return fmt.Errorf("receive: %w", err)
		}
		in.metrics.bytes.Add(float64(len(msg)))
		if isBeat(msg) {
			w, asked, err := readBeat(msg, kindBeat)
			if err != nil {
				return err
			}
			in.line.hear(w)
			in.acks.beat(asked)
			continue
		}
		var w nodeStatus
		if frames, w, err = readFrames(frames[:0], msg); err != nil {
			return err
		}
		in.line.hear(w)
		for _, f := range frames {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := in.acks.room(); err != nil {
				return err
			}
			if err := in.take(ctx, f, w); err != nil {
				return err
			}
		}
	}
}

// take decodes a frame and passes it to the store, which answers it.
func (in *incoming) take(ctx context.Context, n numbered, w nodeStatus) error {
	f, epoch := &in.frame, w.epoch
	defer in.empty()
	refused, err := in.decode(ctx, f, n.body, w.format)
	if err != nil {
		return fmt.Errorf("frame %d: %w", n.seq, err)
	}
	if n.seq == 0 && (elements(f) > 0 || len(f.Metadata) > 0) {
		return protocolf("frame without a number has samples")
	}
	if n.seq == 0 { // If defining a series failed, its samples will be rejected.
		return nil
	}
	in.metrics.samples.Add(float64(f.Samples()))
	weight := size(f)
	// The store logs the frame, which must not contain the sender's references.
	clear(f.Series)
	f.Series, f.Sender, f.Seq, f.Hint = f.Series[:0], 0, 0, w.hints
	for i := range f.Exemplars { // They may refer to the message.
		f.Exemplars[i].Labels = slices.Clone(f.Exemplars[i].Labels)
	}
	if in.flight.begin(weight) {
		in.metrics.waits.Inc()
	}
	in.metrics.inFlight.Inc()
	done := func(rejected []frame.Rejected, err error) func() {
		in.acks.add(in.answer(ctx, n, epoch, rejected, err))
		in.metrics.inFlight.Dec()
		in.flight.finish(weight)
		return in.acks.notify
	}
	if refused != nil || in.opts.Stale(epoch) {
		done(nil, refused)()
		return nil
	}
	return in.store.Add(ctx, f, weight, done)
}

// decode decodes a frame into f, with references of the store. refused is an error of the store; err means that the sender's
// message is invalid.
func (in *incoming) decode(ctx context.Context, f *frame.Frame, body []byte, format floatFormat) (refused, err error) {
	c := cutter{fields.Of(body, errMessage)}
	if rest := c.Text(); len(rest) > 0 {
		if err := frame.Decode(f, rest); err != nil {
			return nil, err
		}
		if len(f.Refs) > 0 || size(f) > maxRest {
			return nil, protocolf("%d float samples and %d other bytes in the rest of a frame", len(f.Refs), size(f))
		}
		if refused, err = in.define(ctx, f.Series); err != nil {
			return nil, err
		}
		for i := range f.Histograms {
			f.Histograms[i].Ref = in.own(f.Histograms[i].Ref)
		}
		for i := range f.Exemplars {
			f.Exemplars[i].Ref = in.own(f.Exemplars[i].Ref)
		}
	}

	if format == compactFormat {
		c.compactFloats(f, &in.table, &in.modes)
	} else {
		c.floats(f, &in.table)
	}
	if c.Err() != nil || len(c.Rest) > 0 {
		return nil, protocolf("float samples are truncated, too long or refer to undefined series")
	}
	return refused, nil
}

// define finds or creates series. refused is an error of the store; err means that the sender's message is invalid.
func (in *incoming) define(ctx context.Context, defs []frame.SeriesDef) (refused, err error) {
	if len(defs) == 0 {
		return nil, nil
	}
	in.sets = in.sets[:0]
	defer func() { clear(in.sets) }()
	for _, d := range defs {
		if d.Ref.Generation() == 0 || d.Ref.Index() >= in.table.limit {
			return nil, protocolf("definition of invalid reference %d with generation %d", d.Ref.Index(), d.Ref.Generation())
		}
		if err := d.Labels.Validate(); err != nil {
			return nil, protocolf("%v", err)
		}
		if len(d.Labels) == 0 {
			return nil, protocolf("definition of a series without labels")
		}
		in.sets = append(in.sets, d.Labels)
	}
	in.metrics.definitions.Add(float64(len(defs)))
	if in.owned, err = in.store.Refs(ctx, in.owned[:0], in.sets); err != nil {
		refused = fmt.Errorf("find series: %w", err)
		in.owned = append(in.owned[:0], make([]series.Ref, len(defs))...) // Their samples will be unknown.
	}
	for i, d := range defs {
		*in.table.need(d.Ref.Index()) = entry{own: in.owned[i]}
		*in.modes.need(d.Ref.Index()) = 0
	}
	return refused, nil
}

// own returns the store's reference for a sender's reference, zero if there is none.
func (in *incoming) own(ref series.Ref) series.Ref {
	if e := in.table.get(ref.Index()); e != nil {
		return e.own
	}
	return 0
}

// answer returns the answer to a frame. It checks for a stale epoch after the frame was stored: once another node has been
// told that such frames are rejected, all accepted ones are in the store.
func (in *incoming) answer(ctx context.Context, n numbered, epoch uint64, rejected []frame.Rejected, err error) ack {
	if in.opts.Stale(epoch) {
		in.metrics.refused.Inc()
		return ack{seq: n.seq, code: Stale}
	}
	if err != nil {
		in.metrics.refused.Inc()
		code := in.opts.Code(err)
		if ctx.Err() != nil {
			code = Closing
		}
		return ack{seq: n.seq, code: code, text: err.Error()}
	}
	in.metrics.taken.Inc()
	for _, r := range rejected {
		if r.Reason == frame.UnknownRef {
			in.metrics.unknown.Inc()
		}
	}
	return ack{seq: n.seq, rejected: rejected}
}
