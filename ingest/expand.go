package ingest

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// A request may have a label once and use it in many series: as a symbol of remote write 2.0, an attribute of an OTLP
// resource or point, or a label in the URL of a push. The Writer needs the complete labels of each series that it has not
// cached, and these can be many thousand times larger than the request. So it expands them one piece at a time, charges the
// piece to the memory of writes in progress, and limits the total.
const (
	// labelPieceBytes is the size at which a piece ends. It ends earlier if there is no memory for more.
	labelPieceBytes = 4 << 20
	// labelBlockBytes is the size of the blocks that have the labels of a piece. The first block is not charged, so that a
	// request that uses all memory for writes can still make progress.
	labelBlockBytes = 64 << 10
	// labelCopies is how often the labels of a piece are in memory: a record of the WAL or a forwarded message has a copy.
	labelCopies = 2
	// usualLabelBytes is how much each series adds to LabelLimits.BatchBytes, so that a large scrape with ordinary labels is
	// never refused.
	usualLabelBytes = 512
	// longLabelBytes is the size above which the labels of a new series must fit into Options.LabelRoom.
	longLabelBytes = 1 << 10
)

// labelBytes returns about how large pairs are as series.Labels. It is never less for the labels of a valid series.
func labelBytes(pairs []series.Pair) (n int) {
	for _, p := range pairs {
		n += len(p.Name) + len(p.Value) + 2
		if len(p.Name)|len(p.Value) >= 0x80 { // The lengths are varints.
			n += 4
		}
	}
	return n
}

// appendLabels appends pairs that checkLabels has accepted to dst, except those with an empty value.
func appendLabels(dst []byte, pairs []series.Pair) []byte {
	for _, p := range pairs {
		if len(p.Value) > 0 {
			dst = series.AppendPair(dst, p.Name, p.Value)
		}
	}
	return dst
}

// arena has the labels of the current piece.
type arena struct {
	text   []byte   // the current block
	blocks [][]byte // of labelBlockBytes each, reused for later pieces and batches
	used   int      // number of blocks in use
	bytes  int      // size of all blocks in use, including those of single large series
	charge []func() // release what was reserved
}

// grow makes room for n bytes in text. It returns false if the piece has to end first, and an error if even an empty piece
// has no room.
func (a *arena) grow(n int, guard Guard) (bool, error) {
	if n <= cap(a.text)-len(a.text) {
		return true, nil
	}
	if a.bytes >= labelPieceBytes {
		return false, nil
	}
	size := max(n, labelBlockBytes)
	if a.bytes+size > labelBlockBytes {
		release, err := guard.Reserve(labelCopies * int64(size))
		switch {
		case err != nil && a.bytes > 0:
			return false, nil
		case err != nil:
			return false, err
		}
		a.charge = append(a.charge, release)
	}
	a.bytes += size
	if size > labelBlockBytes {
		a.text = make([]byte, 0, size)
		return true, nil
	}
	if a.used == len(a.blocks) {
		a.blocks = append(a.blocks, make([]byte, 0, labelBlockBytes))
	}
	a.text = a.blocks[a.used]
	a.used++
	return true, nil
}

// reset ends a piece.
func (a *arena) reset() {
	for _, release := range a.charge {
		release()
	}
	clear(a.charge)
	a.text, a.used, a.bytes, a.charge = nil, 0, 0, a.charge[:0]
}

// makeRoom makes room for the n bytes of the labels that were read last. If the piece is full, it looks up its local series,
// forwards the others, and begins the next piece.
func (w *Writer) makeRoom(ctx context.Context, b *Batch, s *scratch, n int, age uint32) error {
	for {
		if ok, err := s.miss.grow(n, w.opts.Guard); ok || err != nil {
			return err
		}
		if err := w.lookUp(ctx, b, s, age); err != nil {
			return err
		}
		if err := w.forwardPiece(ctx, b, s); err != nil {
			return err
		}
		s.miss.endPiece()
	}
}

// checkExpansion returns an error if the labels of the unknown series are too large in total. They are read up to and
// including run i, and have that many bytes so far.
func checkExpansion(b *Batch, s *scratch, i int, bytes, limit int64) error {
	if limit == 0 {
		return nil
	}
	var pairs []series.Pair
	for next := i + 1; next < len(b.Runs) && bytes <= limit+usualLabelBytes*int64(len(b.Runs)); next++ {
		if run := &b.Runs[next]; s.refs[next] == 0 && run.Reason == 0 && !run.empty() {
			pairs, _ = b.Source.AppendPairs(pairs[:0], next) // The series is rejected when it is read again.
			bytes += int64(labelBytes(pairs))
		}
	}
	if bytes <= limit+usualLabelBytes*int64(len(b.Runs)) {
		return nil
	}
	return Errorf(DecodedTooLarge, "the labels of its series take more than decoded_bytes, which is %d, when each series has its own copy "+
		"of shared labels; send fewer series at once, or shorter labels, for example in %s", limit, describeRun(b, i))
}

// refuseLong rejects the new label sets that are long and for which the Store has no memory, and returns the others. Without
// this, a stream or a sequence of requests that are each within their limits could fill the memory.
func (w *Writer) refuseLong(b *Batch, s *scratch, fresh []int) []int {
	sets := s.miss.sets
	if w.opts.LabelRoom == nil || !slices.ContainsFunc(fresh, func(at int) bool { return len(sets[at]) > longLabelBytes }) {
		return fresh
	}
	var refused []int
	room, kept := w.opts.LabelRoom(), fresh[:0]
	for _, at := range fresh {
		if n := int64(len(sets[at])); n <= longLabelBytes || n <= room {
			room, kept = room-n, append(kept, at)
		} else {
			refused = append(refused, at)
		}
	}
	s.refuseSets(b, refused, LabelMemoryFull)
	return kept
}
