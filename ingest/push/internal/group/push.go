package group

import (
	"errors"
	"math"
	"sync"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/scope"
)

// Push is one PUT or POST on its way into a group.
type Push struct {
	Body check.Body
	// Replaces is set for a PUT, which leaves out all other series. A POST leaves out only those of its families.
	Replaces bool
	// Arrived is its timestamp, unless the group has a later one.
	Arrived int64
	// Imported is nil for an ordinary push.
	Imported *ImportedTimes

	// Rejected are the lines that were removed from the body.
	Rejected ingest.Rejections
	// InvalidHistograms are those that Read has left out, so that the group neither keeps nor repeats them.
	InvalidHistograms ingest.Rejections
	// Outcome must be set before Commit.
	Outcome Outcome
	// NeedsList is set by Commit if the push may not be acknowledged before the list is saved.
	NeedsList bool

	pattern    uint64 // 0: none
	values     []float64
	histograms []exposition.Histogram

	shape   *shape
	joining int // members of the shape that the group lacks
	// replaced are the members that end with it, since its process has left them out.
	replaced []*member
	// refusal is set if only the time of the failure is stored.
	refusal *Refusal
	// provisional is set if the push replaces everything in a group that has no valid values.
	provisional bool
	covers      *coverage

	t, pushed, failed int64 // its timestamp, and the values of the group's own series
	claimed           map[*overlap]int64
	column            []float64
}

// ImportedTimes are the times of the last accepted and the last refused push to a group on the server from which it is imported,
// in Unix milliseconds; 0 means never. They replace the time of the request, so that an import does not resolve alerts about
// jobs that are overdue.
type ImportedTimes struct{ Pushed, Failed int64 }

// Refusal says why a push was refused. It is only kept in memory.
type Refusal struct {
	// Reason may quote the push, so it is only for those who have the Scope of its sender, or none.
	Reason string
	Scope  *scope.Scope

	t int64 // the timestamp of the push
}

// maxReasonBytes is the length to which Refusal.Reason is cut.
const maxReasonBytes = 512

// ErrPushedSince rejects the import of a group that would replace newer values.
var ErrPushedSince = errors.New("the group has a newer push than the one that is imported")

// Outcome says whether the samples of a push were stored.
type Outcome uint8

// Unconfirmed means that the write has failed, but that some replicas may have it.
const (
	Failed Outcome = iota
	Unconfirmed
	Stored
)

// maxPooledValues is the capacity of the largest slices that are reused.
const maxPooledValues = 1 << 15

var pushes = sync.Pool{New: func() any { return new(Push) }}

// NewPush returns an empty push, which should be released.
func NewPush() *Push { return pushes.Get().(*Push) }

// Release gives back a push that is not staged.
func (p *Push) Release() {
	if max(cap(p.values), cap(p.column)) <= maxPooledValues {
		*p = Push{values: p.values[:0], column: p.column[:0]}
		pushes.Put(p)
	}
}

func (p *Push) isRefused() bool { return p.refusal != nil }

// Scan finds the pattern and the values of the body, if it has a pattern. It needs no group.
func (p *Push) Scan(h *ingest.Hasher, v *View) error {
	scanner := exposition.Scanner{Hasher: h, Parser: v.parser, MaxValues: p.Body.Limits.MaxSeries + check.OwnSeries}
	if p.Body.Limits.Relabeled {
		scanner.MaxValues *= 2
	}
	scan := scanner.ScanText
	if p.Body.Protobuf {
		scan = scanner.ScanProtobuf
	}

	// Most texts have a pattern as they are, and those that are known need not be tidied.
	pattern, values, ok := scan(p.Body.Data, p.values[:0])
	if !ok && !p.Body.Protobuf {
		if err := p.tidy(); err != nil {
			return err
		}
		pattern, values, ok = scan(p.Body.Data, values[:0])
	}
	p.values = values[:0]
	if !ok {
		return nil
	}

	// A pattern is valid only for one view and one method.
	p.pattern, p.values = (pattern^v.salt)&^3|2, values
	if p.Replaces {
		p.pattern |= 1
	}
	return p.Body.Limits.Take(8 * int64(len(values)))
}

func (p *Push) tidy() error {
	rejected, err := p.Body.Tidy()
	p.Rejected.Merge(rejected)
	return err
}

// Samples returns the number of samples in the body. Before Read, it is 0 for a body without a pattern.
func (p *Push) Samples() int { return len(p.values) + len(p.histograms) }

// Dropped returns how many samples of a push that was read are dropped by relabeling.
func (p *Push) Dropped() (samples int) {
	for _, n := range p.shape.dropped {
		samples += n
	}
	return samples
}

// value returns a value of a staged push.
func (p *Push) value(from source) (float64, *native) {
	switch {
	case from == zero:
		return 0, nil
	case from == pushTime:
		return seconds(p.pushed), nil
	case from == failureTime:
		return seconds(p.failed), nil
	case int(from) < len(p.values):
		return p.values[from], nil
	}
	h := &p.histograms[int(from)-len(p.values)]
	return 0, &native{h.H, h.FH}
}

// columnValues returns the values of a staged push in the order of a packed group.
func (p *Push) columnValues() []float64 {
	if len(p.column) == 0 {
		for _, from := range p.shape.sources {
			v, _ := p.value(from)
			p.column = append(p.column, v)
		}
	}
	return p.column
}

func seconds(ms int64) float64 { return float64(ms) / 1000 }

// Milliseconds returns the time that a value of check.PushTime or check.FailureTime stands for.
func Milliseconds(s float64) int64 { return int64(math.Round(s * 1000)) }
