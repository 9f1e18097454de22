package storage

import (
	"context"
	"errors"
	"fmt"
	mathbits "math/bits"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/expiry"
)

// sweeper frees the space of the samples that retention by selector has hidden. It rewrites a part when one of its series has
// expired as a whole. So a day is rewritten once for each retention that its series have, and a month is not rewritten for each of
// its days.
type sweeper struct {
	db *DB

	dueAt time.Time // time of the next check for expired samples
}

// sweepBudget is how long one round of maintenance goes on inspecting parts.
const sweepBudget = time.Second

// stage says how far the policies have come with a part. As long as it stays the same, so do the series that have expired
// there, in part or as a whole.
type stage struct {
	generation  int
	begun, past int // numbers of rules whose cutoffs are after the first and after the last sample
}

func (ps *policies) stageOf(m block.Meta) stage {
	s := stage{generation: ps.generation}
	for i := range ps.Current.Rules {
		cutoff := ps.Current.CutoffOf(i)
		if cutoff > m.MinT {
			s.begun++
		}
		if cutoff > m.MaxT {
			s.past++
		}
	}
	return s
}

// inspection records that a part needs no rewriting at a stage.
type inspection struct {
	stage stage
	clean bool // nothing in it has expired
}

// runDue frees the space of expired samples in one part.
func (s *sweeper) runDue(ctx context.Context, now time.Time) error {
	ps := s.db.policies.Load()
	paused := now.Before(s.dueAt) && s.dueAt.Sub(now) < expiry.Day
	if len(ps.Current.Rules)+len(ps.Retired) == 0 || paused {
		return nil
	}

	// This round will miss the parts that a move is still building.
	reachesMove := slices.ContainsFunc(ps.Retired, func(r retired) bool { return r.Before > s.db.parts.pendingSeq() })

	// Inspect the parts until one is rewritten or the budget is used up. Each remembers its result, so the next round goes on from there.
	var errs []error // An error in one part must not stop the others.
	round := time.Now()
	for _, p := range s.db.parts.snapshot() {
		begin := time.Now()
		rewritten, err := s.sweepPart(ctx, p, ps)
		if restartable(err) {
			return errors.Join(errs...)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("part %s: %w", p.Meta().Part, err))
			round = time.Now()
		}
		if s.db.policies.Load() != ps { // The next round begins again with the new rules.
			return errors.Join(errs...)
		}
		if rewritten || time.Since(round) >= sweepBudget {
			s.dueAt = now.Add(reclaimPause * time.Since(begin))
			return errors.Join(errs...)
		}
	}

	if len(errs) > 0 {
		s.dueAt = now.Add(sealRetry)
		return errors.Join(errs...)
	}

	// No part has samples left that only a retired policy hides, so those policies can go.
	s.dueAt = now.Add(reclaimEvery)
	if len(ps.Retired) == 0 || reachesMove || s.db.obsolete.count() > 0 { // Replaced parts would be back after a restart.
		return nil
	}
	return s.db.setPolicies(&policies{Current: ps.Current, generation: ps.generation})
}

// sweepPart inspects a part unless that was done at the same stage, and rewrites it if that is due.
func (s *sweeper) sweepPart(ctx context.Context, p *part, ps *policies) (rewritten bool, err error) {
	m, stage := p.Meta(), ps.stageOf(p.Meta())
	if last := p.swept.Load(); last != nil && last.stage == stage {
		return false, nil
	}
	if !s.db.parts.contains(p) { // It has gone while an earlier part was inspected.
		return false, nil
	}

	// An inspection reads the labels of all series that the rules match.
	h := ps.reaching(m)
	past, current := int64(expiry.Never), int64(expiry.Never)
	if len(h) > 0 {
		err = s.db.rewriter.runUnlocked(ctx, &longWork{inputs: []*part{p}}, func(interrupted func() error) (err error) {
			past, err = s.latestCutoff(interrupted, p, h.Past(), m.MinT)
			if err == nil && past <= m.MinT {
				current, err = s.latestCutoff(interrupted, p, h[len(h.Past()):], m.MaxT)
			}
			return err
		})
		if err != nil {
			return false, err
		}
	}
	if past <= m.MinT && current <= m.MaxT {
		p.swept.Store(&inspection{stage: stage, clean: current <= m.MinT})
		return false, nil
	}

	// This frees space, so it may use the reserve.
	if err := s.db.rewriter.room([]*part{p}, storeMargin); err != nil {
		return false, err
	}
	freed := p.bytes()
	successor, err := s.db.rewriter.rewrite(ctx, cleanupOf(p))
	if err != nil {
		return false, err
	}
	if successor != nil {
		freed -= successor.bytes()
	}
	s.db.metrics.expiredBytes.Add(float64(max(freed, 0)))
	return true, s.db.rewriter.dropInputs(ctx)
}

// latestCutoff returns the latest cutoff of the series in a part, if that is after its first sample. It stops at one that is
// after enough.
func (s *sweeper) latestCutoff(interrupted func() error, p *part, h expiry.History, enough int64) (int64, error) {
	m, latest := p.Meta(), int64(expiry.Never)
	sel := everything(m)
	sel.SkipChunks, sel.Take = true, func(int64) error { return interrupted() }
	pieces := slices.Collect(piecesOf(nil, min(uint8(mathbits.Len64(uint64(m.Series/countRun))), maxPieces)))
	for _, policy := range h {
		for i, rule := range policy.Rules {
			cutoff := policy.CutoffOf(i)
			for k := 0; k < len(pieces) && cutoff > max(latest, m.MinT) && latest <= enough; k++ {
				sel.Matchers, sel.Shards = rule.Matchers, pieces[k]
				run, err := p.Select(s.db.store, sel)
				if err != nil {
					return 0, s.db.readError("look for expired series in", p, err)
				}
				for _, one := range run {
					latest = max(latest, policy.Cutoff(one.Labels))
				}
			}
		}
	}
	return latest, nil
}
