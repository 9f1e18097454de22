package outbox

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
)

// queue has the buffered frames of one peer.
type queue struct {
	outbox *Outbox
	peer   placement.NodeID

	mu struct {
		sync.Mutex
		segments []segmentOf // sorted from oldest to newest
		open     *openSegment
		gap      gapRecord
		losses   uint64 // grows with each loss, from a random number
		known    bool   // the gap is on disk
	}
}

// segmentOf is a segment with its extent.
type segmentOf struct {
	number uint64
	extent
	records uint32 // number of records added by this process
}

// labelsPerByte limits the uncompressed labels of a segment, as a multiple of Options.SegmentBytes. Its delivery holds them
// in memory, and they can be thirty times as large as on disk.
const labelsPerByte = 4

// fullLocked reports whether the next frame needs a new segment.
func (q *queue) fullLocked() bool {
	most := q.outbox.opts.SegmentBytes
	return q.mu.open == nil || q.mu.segments[len(q.mu.segments)-1].bytes >= most || q.mu.open.labelBytes >= labelsPerByte*most
}

// put writes a frame without syncing it. After an error, a part of it may have been written.
func (q *queue) put(f *frame.Frame, labels Labels) error {
	if err := q.putRecord(f, labels); !errors.Is(err, errLabelsTooLarge) {
		return err
	}

	first, second := halve(f)
	if err := q.put(first, labels); err != nil {
		return err
	}
	return q.put(second, labels)
}

// putRecord writes a frame as one record.
func (q *queue) putRecord(f *frame.Frame, labels Labels) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.fullLocked() {
		if err := q.rollLocked(); err != nil {
			return err
		}
	}

	s := q.mu.open
	err := s.localize(f, labels)
	if err == nil {
		err = q.writeLocked(&s.frame)
	}
	if err != nil {
		s.undefine()
	}
	return err
}

// writeLocked appends a frame that has the references of the open segment.
func (q *queue) writeLocked(f *frame.Frame) error {
	seg, s := &q.mu.segments[len(q.mu.segments)-1], q.mu.open
	next := extent{span: seg.with(spanOf(f)), bytes: seg.bytes}
	if err := q.openGapLocked(next.from); err != nil {
		return err
	}

	err := s.encoder.Encode(f, func(record []byte) error {
		next.bytes += int64(len(record))
		s.value = append(next.append(s.value[:0]), record...)
		return q.outbox.db.Set(key(q.peer, seg.number, seg.records), s.value, pebble.NoSync)
	})
	if err != nil {
		return err
	}

	q.outbox.metrics.bytes.Add(float64(next.bytes - seg.bytes))
	seg.records++
	seg.extent = next
	return nil
}

// bytes returns the total size of the segments.
func (q *queue) bytes() (sum int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.mu.segments {
		sum += s.bytes
	}
	return sum
}

// rollLocked begins a segment, and drops the oldest ones beyond the limit. With little free disk space the limit is half of
// the current size: dropped samples can be repaired later, but on a full disk no writes would be possible.
func (q *queue) rollLocked() error {
	sum, number := int64(0), uint64(1)
	for _, s := range q.mu.segments {
		sum += s.bytes
		number = s.number + 1
	}
	most, reason := q.outbox.opts.MaxBytes-q.outbox.opts.SegmentBytes, "the outbox of the peer is full"
	if q.outbox.room.scarce.Load() && sum/2 < most {
		most, reason = sum/2, "the disk is nearly full"
	}
	for sum > most && len(q.mu.segments) > 0 {
		oldest := q.mu.segments[0]
		q.outbox.opts.Logger.Warn("Dropped the oldest samples buffered for a peer; repair copies them from other replicas",
			"peer", q.peer, "bytes", oldest.bytes, "reason", reason)
		q.outbox.metrics.givenUp.Add(float64(oldest.bytes))
		if err := q.loseLocked(oldest.span); err != nil {
			return err
		}
		if err := q.dropLocked(oldest.number); err != nil {
			return err
		}
		sum -= oldest.bytes
	}
	q.mu.segments = append(q.mu.segments, segmentOf{number: number, span: nothing})
	q.mu.open = newOpenSegment()
	return nil
}

// spanOf returns the time range of a frame.
func spanOf(f *frame.Frame) span {
	s := nothing
	for _, t := range f.Times {
		s = s.with(span{t, t})
	}
	for i := range f.Histograms {
		s = s.with(span{f.Histograms[i].T, f.Histograms[i].T})
	}
	return s // Empty if there are only exemplars or metadata, of which no reader expects all.
}

// openGapLocked ensures that the gap on disk begins at from or earlier.
func (q *queue) openGapLocked(from int64) error {
	if q.mu.known && q.mu.gap.from <= from {
		return nil
	}
	g := q.mu.gap
	if g.from = from; q.mu.known {
		g.from = min(g.from, q.mu.gap.from)
	}
	return q.writeGapLocked(g)
}

func (q *queue) writeGapLocked(g gapRecord) error {
	if err := q.outbox.db.Set(prefix(gapKey, q.peer), g.append(nil), pebble.NoSync); err != nil {
		return fmt.Errorf("write a gap: %w", err)
	}
	q.mu.gap, q.mu.known = g, true
	q.outbox.change()
	return nil
}

func (q *queue) lose(s span) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.loseLocked(s)
}

// loseLocked records that the peer lacks samples that are not buffered any more.
func (q *queue) loseLocked(s span) error {
	if s.empty() {
		return nil
	}
	q.mu.losses++
	g := q.mu.gap
	if !q.mu.known {
		g.from = s.from
	}
	g.lost = g.lost.with(s)
	return q.writeGapLocked(g)
}

// dropLocked deletes a segment.
func (q *queue) dropLocked(number uint64) error {
	for i, s := range q.mu.segments {
		if s.number != number {
			continue
		}
		k := segmentKey(q.peer, number)
		if err := q.outbox.db.DeleteRange(k, after(k), pebble.NoSync); err != nil {
			return err
		}
		if i == len(q.mu.segments)-1 {
			q.mu.open = nil
		}
		q.mu.segments = append(q.mu.segments[:i:i], q.mu.segments[i+1:]...)
		q.outbox.metrics.bytes.Sub(float64(s.bytes))
		break
	}
	if len(q.mu.segments) > 0 {
		return nil
	}
	return q.closeGapLocked()
}

// closeGapLocked is called when there are no more frames.
func (q *queue) closeGapLocked() error {
	if !q.mu.gap.lost.empty() {
		return q.writeGapLocked(gapRecord{from: q.mu.gap.lost.from, lost: q.mu.gap.lost})
	}
	if err := q.outbox.db.Delete(prefix(gapKey, q.peer), pebble.NoSync); err != nil {
		return err
	}
	q.mu.gap, q.mu.known = gapRecord{lost: nothing}, false
	q.outbox.change()
	return nil
}

func (q *queue) gaps() []placement.Gap {
	q.mu.Lock()
	defer q.mu.Unlock()
	var gaps []placement.Gap
	if len(q.mu.segments) > 0 {
		gaps = append(gaps, placement.Gap{Node: q.peer, Mint: q.mu.gap.from, Maxt: math.MaxInt64})
	}
	if lost := q.mu.gap.lost; !lost.empty() {
		gaps = append(gaps, placement.Gap{Node: q.peer, Mint: lost.from, Maxt: lost.to})
	}
	return gaps
}

func (q *queue) waiting() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mu.segments) > 0
}

func (q *queue) loss() (placement.HintLoss, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lost := q.mu.gap.lost
	return placement.HintLoss{From: lost.from, To: lost.to, Number: q.mu.losses}, !lost.empty()
}

// repaired clears the loss, unless more was lost since.
func (q *queue) repaired(l placement.HintLoss) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.losses != l.Number || q.mu.gap.lost != (span{l.From, l.To}) {
		return nil
	}
	q.mu.gap.lost = nothing
	if len(q.mu.segments) > 0 {
		return q.writeGapLocked(q.mu.gap)
	}
	return q.closeGapLocked()
}

// giveUp drops the segments that overlap a span.
func (q *queue) giveUp(s span) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, seg := range slices.Clone(q.mu.segments) {
		if seg.from > s.to || seg.to < s.from {
			continue
		}
		q.outbox.metrics.givenUp.Add(float64(seg.bytes))
		if err := errors.Join(q.loseLocked(seg.span), q.dropLocked(seg.number)); err != nil {
			return err
		}
	}
	return nil
}

func (q *queue) forget() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.gap.lost = nothing
	for len(q.mu.segments) > 0 {
		if err := q.dropLocked(q.mu.segments[0].number); err != nil {
			return err
		}
	}
	return q.closeGapLocked()
}
