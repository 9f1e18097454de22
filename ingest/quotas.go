package ingest

import (
	"context"
	"fmt"

	"github.com/barograph-db/barograph/storage/series"
)

// Quotas limits the number of series with certain labels, whoever writes them.
type Quotas interface {
	// Claim decides about new series. It returns nil if no quota applies to any of them, and keeps nothing of sets.
	Claim(sets []series.Labels) Claim
}

// Claim has the decisions about some new series, and reserves room for the admitted ones until it is released.
type Claim interface {
	// Decision returns the decision about the i-th series.
	Decision(i int) Decision
	// Create makes sure that admitted series count from now on, even if none of their samples is stored.
	Create(ctx context.Context, sets []series.Labels) error
	// Release is called once, usually when the write of the admitted series has ended.
	Release()
	// Wait returns when it is worth claiming the postponed series again. It is called after Release.
	Wait(ctx context.Context) error
}

// Decision is the decision of Quotas about a new series.
type Decision uint8

// The decisions, from the most lenient to the strictest.
const (
	Unlimited Decision = iota // No quota applies.
	Admitted
	Postponed // The decision depends on writes that are in progress.
	OverQuota
)

// maxRounds is how often the series of a batch may be postponed. About ten rounds fill an empty quota in a cluster.
const maxRounds = 64

// postponed has the runs of a batch that must be written in a later round.
type postponed struct {
	runs  []uint32
	claim Claim // the last one that has postponed a run
}

// write writes a batch that a client has sent to this node, or that another node has forwarded.
func (w *Writer) write(ctx context.Context, b *Batch, forwarded bool) (Result, error) {
	res, later, err := w.writeRound(ctx, b, forwarded)
	for round := 1; err == nil && len(later.runs) > 0; round++ {
		if round == maxRounds {
			return Result{}, Errorf(StoreUnavailable, "too many concurrent writes create series for one user")
		}
		if err := later.claim.Wait(ctx); err != nil {
			return Result{}, AsError(err)
		}
		which := later.runs
		rest := Batch{
			Source: subset{b.Source, which}, Runs: make([]Run, len(which)), Received: b.Received, FromSender: b.FromSender, Accepted: b.Accepted,
			Times: b.Times, Values: b.Values, Starts: b.Starts, Histograms: b.Histograms, Exemplars: b.Exemplars,
		}
		for k, i := range which {
			rest.Runs[k] = b.Runs[i]
		}
		var more Result
		if more, later, err = w.writeRound(ctx, &rest, forwarded); err != nil {
			return Result{}, err
		}
		for k, i := range which {
			b.Runs[i] = rest.Runs[k]
		}
		renumber(later.runs, which)
		res.Written.Add(more.Written)
		res.Deduplicated.Add(more.Deduplicated)
		res.Dropped.Add(more.Dropped)
		res.Rejections.Merge(more.Rejections)
	}
	return res, err
}

// renumber replaces the indexes of runs in a subset by their indexes in the whole batch.
func renumber(runs, subset []uint32) {
	for k, i := range runs {
		runs[k] = subset[i]
	}
}

// claimed is the result of a Claim, as indexes of label sets.
type claimed struct {
	Claim
	limited   map[int]bool // admitted by a quota
	postponed []int
}

// claim rejects the new label sets that exceed a quota, and returns those that may be created now.
func (w *Writer) claim(b *Batch, s *scratch, fresh []int) (admitted []int, c claimed) {
	if w.opts.Quotas == nil || len(fresh) == 0 {
		return fresh, c
	}
	if c.Claim = w.opts.Quotas.Claim(s.miss.pick(fresh)); c.Claim == nil {
		return fresh, c
	}
	s.claims, c.limited = append(s.claims, c.Claim), map[int]bool{}
	var refused []int
	admitted = fresh[:0]
	for k, at := range fresh {
		switch c.Decision(k) {
		case Unlimited:
			admitted = append(admitted, at)
		case Admitted:
			admitted, c.limited[at] = append(admitted, at), true
		case Postponed:
			c.postponed = append(c.postponed, at)
		case OverQuota:
			refused = append(refused, at)
		}
	}
	s.refuseSets(b, refused, TooManyUserSeries)
	return admitted, c
}

// postpone leaves the runs of the postponed label sets to the next round.
func (s *scratch) postpone(c claimed) {
	for i := range s.miss.runsOf(c.postponed) {
		s.later = postponed{runs: append(s.later.runs, i), claim: c.Claim}
	}
}

// create tells the Claim which of its series the Store has accepted.
func (c claimed) create(ctx context.Context, m *misses, admitted []int) error {
	if len(c.limited) == 0 {
		return nil
	}
	var sets []series.Labels
	for _, at := range admitted {
		if c.limited[at] && m.refs[at] != 0 {
			sets = append(sets, m.sets[at])
		}
	}
	if err := c.Create(ctx, sets); err != nil {
		return fmt.Errorf("create series: %w", err)
	}
	return nil
}

// release releases the claims so far. No claim may be held while waiting for another coordinator, since that one may wait for
// the claim of a request that in turn waits for this node.
func (s *scratch) release() {
	for _, c := range s.claims {
		c.Release()
	}
	clear(s.claims)
	s.claims = s.claims[:0]
}
