package forward

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// The kinds of responses.
const (
	kindStored = iota
	kindMoved
	kindFailed
)

// stored is the response of a coordinator that has a quorum.
type stored struct {
	result  ingest.Result
	refused []uint32 // runs of the request with a rejected sample, in ascending order
	gaps    []placement.Gap
}

// movedError is the response of a node that does not coordinate a shard of the request.
type movedError struct{ epoch uint64 }

func (e *movedError) Error() string {
	return fmt.Sprintf("it is not a complete replica in epoch %d", e.epoch)
}

func (s *stored) append(dst []byte) []byte {
	dst = appendCounts(append(dst, version, kindStored), s.result.Written)
	dst = binary.AppendUvarint(dst, uint64(len(s.result.Rejections)))
	for _, r := range s.result.Rejections {
		dst = appendCounts(fields.AppendText(dst, r.Reason.Name()), r.Counts)
		dst = fields.AppendText(binary.AppendUvarint(dst, uint64(r.Series)), r.First)
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.refused)))
	for _, run := range s.refused {
		dst = binary.AppendUvarint(dst, uint64(run))
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.gaps)))
	for _, g := range s.gaps {
		dst = binary.AppendVarint(binary.AppendVarint(append(dst, g.Node[:]...), g.Mint), g.Maxt)
	}
	return dst
}

func appendMoved(dst []byte, epoch uint64) []byte {
	return binary.AppendUvarint(append(dst, version, kindMoved), epoch)
}

func appendFailed(dst []byte, e *ingest.Error) []byte {
	return fields.AppendText(fields.AppendText(append(dst, version, kindFailed), e.Reason.Name()), e.Particulars())
}

func appendCounts(dst []byte, c ingest.Counts) []byte {
	for _, n := range [...]int{c.Samples, c.Histograms, c.Exemplars, c.Metadata} {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// decodeResponse decodes the response to a request with that many runs. If the coordinator has not stored the request, the
// error is a *movedError or an *ingest.Error.
func decodeResponse(msg []byte, runs int) (s stored, err error) {
	r := fields.Of(msg, errMessage)
	r.Version(version)
	switch r.UpTo(kindFailed) {
	case kindStored:
		s = readStored(&r, runs)
	case kindMoved:
		err = &movedError{epoch: r.Uvarint()}
	case kindFailed:
		err = &ingest.Error{Reason: readReason(&r), Detail: string(r.Text())}
	}
	if malformed := r.End(); malformed != nil {
		return stored{}, malformed
	}
	return s, err
}

func readStored(r *fields.Reader, runs int) (s stored) {
	const minRejection, minGap = 7, 18 // bytes
	s.result.Written = readCounts(r)
	for range r.Count(minRejection) {
		s.result.Rejections.Merge(ingest.Rejections{{
			Reason: readReason(r), Counts: readCounts(r), Series: int(r.UpTo(math.MaxInt32)), First: string(r.Text()),
		}})
	}
	for range r.Count(1) {
		run := r.Uvarint()
		if run >= uint64(runs) {
			r.Failf("run %d of %d is rejected", run, runs)
		}
		s.refused = append(s.refused, uint32(run))
	}
	for range r.Count(minGap) {
		var g placement.Gap
		copy(g.Node[:], r.Bytes(uint64(len(g.Node))))
		g.Mint, g.Maxt = r.Varint(), r.Varint()
		s.gaps = append(s.gaps, g)
	}
	return s
}

func readCounts(r *fields.Reader) ingest.Counts {
	count := func() int { return int(r.UpTo(math.MaxInt32)) }
	return ingest.Counts{Samples: count(), Histograms: count(), Exemplars: count(), Metadata: count()}
}

// readReason reads the name of a reason. One that only a later release knows makes the client retry.
func readReason(r *fields.Reader) ingest.Reason {
	name := r.Text()
	for reason := range ingest.Reasons {
		if reason.Name() == string(name) {
			return reason
		}
	}
	return ingest.StoreUnavailable
}
