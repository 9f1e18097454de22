package stream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// batchBytes is the size from which no more frames are added to a message.
	batchBytes = 64 << 10
	// maxEncoded is the maximum encoded size of a frame without float samples, so that one more frame always fits in a
	// message: the float samples of a part take less than the other half.
	maxEncoded = MaxMessage / 2
	// maxDefinitions is the maximum size of the label bytes sent with a frame. If there are more, some are sent before it.
	maxDefinitions = 1 << 20
)

// outgoing is the sender's end of a stream, with what the peer knows. Except for line it belongs to the writer.
type outgoing struct {
	conn    OutConn
	queue   *queue
	labels  Labels
	line    *line
	metrics *peerMetrics

	known   table[sentValue] // by the sender's index
	msg     []byte           // the current message; empty if there is none
	hints   bool             // whether the frames of the current message are hints
	format  floatFormat      // of the current message
	rest    []byte           // the current frame without float samples, encoded
	defs    []frame.SeriesDef
	defined int      // size of the label bytes in defs
	lost    []uint32 // positions of samples whose labels are unknown
}

func newOutgoing(s *Sender, conn OutConn, l *line, refs uint32) *outgoing {
	return &outgoing{
		conn: conn, queue: s.queue, labels: s.opts.Labels, line: l, metrics: s.metrics,
		known: table[sentValue]{limit: refs},
	}
}

// write sends waiting frames, and heartbeats when they are due, until ctx ends.
func (o *outgoing) write(ctx, gctx context.Context) error {
	beat := time.NewTimer(o.line.due())
	defer beat.Stop()
	for {
		if err := o.batch(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return o.close()
		case <-gctx.Done():
			return nil
		case <-o.queue.wake:
		case <-beat.C:
			if o.line.due() <= 0 {
				o.msg = appendBeat(o.msg, kindBeat, o.line.say(), o.line.clock())
				if err := o.flush(); err != nil {
					return err
				}
			}
			beat.Reset(o.line.due())
		}
	}
}

// close ends the stream, with a goodbye if the node is leaving. The peer answers the frames that it has, and closes too.
func (o *outgoing) close() error {
	if o.line.leaving.Load() {
		w := o.line.say()
		w.goodbye = true
		o.msg = appendBeat(o.msg, kindBeat, w, o.line.clock())
		if err := o.flush(); err != nil {
			return err
		}
	}
	return o.conn.CloseSend()
}

// batch sends all waiting frames, in few messages.
func (o *outgoing) batch() error {
	for it := o.queue.take(o); it != nil; it = o.queue.take(o) {
		err := o.add(it)
		o.queue.release(it)
		if err == nil && len(o.msg) >= batchBytes {
			err = o.flush()
		}
		if err != nil {
			return err
		}
	}
	return o.flush()
}

// begun begins a message if there is none.
func (o *outgoing) begun() {
	if len(o.msg) > 0 {
		return
	}

	// Hints are older than the samples around them, so they would spoil what the compact format has learnt about a series.
	o.format = plainFormat
	if !o.hints {
		o.format = compactFormat
	}

	w := o.line.say()
	w.hints, w.format = o.hints, o.format
	o.msg = begin(o.msg, kindFrames, w)
}

func (o *outgoing) flush() error {
	if len(o.msg) == 0 {
		return nil
	}
	err := o.conn.Send(o.msg)
	o.metrics.bytes.Add(float64(len(o.msg)))
	if o.msg = o.msg[:0]; cap(o.msg) > 4*batchBytes {
		o.msg = nil
	}
	if err != nil {
		return fmt.Errorf("send: %w", err)
	}
	return nil
}

// add adds an item to the message. If the item can't be sent it is completed; an error means that the stream has failed.
func (o *outgoing) add(it *item) error {
	if it.frame.Hint != o.hints { // A message has either hints or other frames.
		if err := o.flush(); err != nil {
			return err
		}
		o.hints = it.frame.Hint
	}
	if it.again {
		o.forget(&it.frame)
		it.again = false
	}
	o.lost = o.lost[:0]
	err := o.define(&it.frame)
	if err == nil && len(o.lost) > 0 && o.queue.drop(it, o.lost) {
		return nil
	}
	if err == nil {
		err = o.encode(it)
	}
	if errors.Is(err, ErrTooLarge) {
		o.undefine()
		o.queue.settle(it, err)
		return nil
	}
	return err
}

// forget marks the series of f as unknown to the peer.
func (o *outgoing) forget(f *frame.Frame) {
	for place := range elements(f) {
		o.unknow(refAt(f, place))
	}
}

func (o *outgoing) unknow(ref series.Ref) {
	if e := o.known.get(ref.Index()); e != nil {
		e.generation = 0
	}
}

// knows reports whether the peer knows a series.
func (o *outgoing) knows(ref series.Ref) bool {
	e := o.known.get(ref.Index())
	return e != nil && e.generation == ref.Generation() && e.generation != 0
}

// refAt returns the reference of an element of f.
func refAt(f *frame.Frame, place int) series.Ref {
	switch floats, samples := len(f.Refs), f.Samples(); {
	case place < floats:
		return f.Refs[place]
	case place < samples:
		return f.Histograms[place-floats].Ref
	default:
		return f.Exemplars[place-samples].Ref
	}
}

// define finds the series of f that the peer does not know. Afterwards defs has their definitions, and lost the positions of
// samples whose series can't be defined.
func (o *outgoing) define(f *frame.Frame) error {
	all := true
	for _, ref := range f.Refs { // The hot loop: nearly always a single access to the array.
		if o.knows(ref) {
			continue
		}
		ok, err := o.introduce(ref)
		if err != nil {
			return err
		}
		all = all && ok
	}
	for place := len(f.Refs); place < elements(f); place++ {
		if ref := refAt(f, place); !o.knows(ref) {
			ok, err := o.introduce(ref)
			if err != nil {
				return err
			}
			all = all && ok
		}
	}
	for place := 0; !all && place < elements(f); place++ {
		if !o.knows(refAt(f, place)) {
			o.lost = append(o.lost, uint32(place))
		}
	}
	return nil
}

// introduce defines a series. It returns false if the frame may have samples of an unknown series: of this one, whose labels
// are gone, or of an earlier one with the same index.
func (o *outgoing) introduce(ref series.Ref) (ok bool, err error) {
	var labels series.Labels
	if ref.Generation() != 0 {
		labels = o.labels(ref)
	}
	if labels == nil {
		return false, nil
	}
	if len(labels) > maxDefinitions {
		return false, fmt.Errorf("%w: %d bytes of labels", ErrTooLarge, len(labels))
	}
	e := o.known.need(ref.Index())
	if e == nil {
		return false, fmt.Errorf("%w: reference index %d, the limit is %d", ErrTooLarge, ref.Index(), o.known.limit)
	}
	first := e.generation == 0
	*e = sentValue{generation: ref.Generation()}
	o.defs = append(o.defs, frame.SeriesDef{Ref: ref, Labels: labels})
	if o.defined += len(labels); o.defined > maxDefinitions {
		return first, o.sendDefinitions()
	}
	return first, nil
}

// sendDefinitions sends the definitions so far before the frame that uses them.
func (o *outgoing) sendDefinitions() error {
	if err := o.append(0, &frame.Frame{}); err != nil {
		return err
	}
	return o.flush()
}

// undefine withdraws definitions that were not sent.
func (o *outgoing) undefine() {
	for _, d := range o.defs {
		o.unknow(d.Ref)
	}
	o.sentDefinitions()
}

func (o *outgoing) sentDefinitions() {
	clear(o.defs)
	o.defs, o.defined = o.defs[:0], 0
}

// encode appends the item's frame and its definitions to the message.
func (o *outgoing) encode(it *item) error {
	f := &it.frame
	if n := restSize(f); n+o.defined > maxRest/2 {
		return fmt.Errorf("%w: %d bytes beside the samples", ErrTooLarge, n)
	}
	err := o.append(it.seq, f)
	if err == nil {
		o.metrics.samples.Add(float64(f.Samples()))
	}
	return err
}

// append appends a frame and the pending definitions to the message.
func (o *outgoing) append(seq uint64, f *frame.Frame) error {
	o.rest = o.rest[:0]
	if len(o.defs)+len(f.Histograms)+len(f.Exemplars)+len(f.Metadata) > 0 {
		o.rest = frame.AppendEncode(o.rest, &frame.Frame{
			Series: o.defs, Histograms: f.Histograms, Exemplars: f.Exemplars, Metadata: f.Metadata,
		})
		if len(o.rest) > maxEncoded {
			return fmt.Errorf("%w: %d bytes", ErrTooLarge, len(o.rest))
		}
	}
	o.begun()
	o.msg = o.format.appendFrame(o.msg, seq, o.rest, f, &o.known)
	o.metrics.definitions.Add(float64(len(o.defs)))
	o.sentDefinitions()
	return nil
}
