package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// Retention by selector. The current policy hides expired samples wherever they are, and they are left out of imports and of
// rewritten parts. When other rules replace it, it is retired: like a tombstone, it goes on hiding its samples in the parts that
// exist then. So longer rules bring nothing back, but what is imported afterwards is kept. sweep.go frees the space.

const policiesVersion = 1

// policies is the row keys.Expiry. It is immutable.
type policies struct {
	Version int           `json:"version"`
	Current expiry.Policy `json:"current"`
	Retired []retired     `json:"retired,omitempty"`

	generation int // counts the changes of the rules since the DB was opened
}

// retired is a policy that applies to the parts with a sequence number below Before.
type retired struct {
	expiry.Policy
	Before uint32 `json:"before"`
}

func (r *retired) reaches(m block.Meta) bool { return m.Part.Seq < r.Before && r.Latest() > m.MinT }

// reaching returns the policies whose cutoffs are late enough to concern a part. The current one is last.
func (ps *policies) reaching(m block.Meta) (h expiry.History) {
	for i := range ps.Retired {
		if r := &ps.Retired[i]; r.reaches(m) {
			h = append(h, r.Policy)
		}
	}
	if len(h) > 0 || ps.Current.Latest() > m.MinT {
		h = append(h, ps.Current)
	}
	return h
}

// hiding returns the policies that may hide samples of a part.
func (ps *policies) hiding(p *part) expiry.History {
	if s := p.swept.Load(); s != nil && s.clean && s.stage == ps.stageOf(p.Meta()) {
		return nil
	}
	return ps.reaching(p.Meta())
}

// hidingFrom returns the current policy if it concerns samples from a time on.
func (ps *policies) hidingFrom(t int64) expiry.History {
	if ps.Current.Latest() > t {
		return expiry.History{ps.Current}
	}
	return nil
}

// hideExpired removes the expired samples from series, and the series that have no others.
func hideExpired(run []chunk.Series, h expiry.History) (kept []chunk.Series, err error) {
	if len(h) == 0 {
		return run, nil
	}
	kept = run[:0]
	for _, s := range run {
		if s.Chunks, err = chunk.Clip(s.Chunks, h.Cutoff(s.Labels), math.MaxInt64); err != nil {
			return nil, fmt.Errorf("hide expired samples of %s: %w: %w", s.Labels, errUnreadable, err)
		} else if len(s.Chunks) > 0 {
			kept = append(kept, s)
		}
	}
	return kept, nil
}

// selectUnexpired makes a selection from samples that lie within a span, and hides those that have expired.
func selectUnexpired(sel series.Selector, h expiry.History, within series.Span, from func(series.Selector) ([]chunk.Series, error)) ([]chunk.Series, error) {
	if len(h) == 0 {
		return from(sel)
	}
	sel.Limit = 0 // The first series may all be hidden.
	run, err := from(sel)
	if err != nil {
		return nil, err
	}
	if !sel.SkipChunks {
		return hideExpired(run, h)
	}
	// Without chunks, only another selection tells whether a series has samples after its cutoff.
	kept, after := run[:0], map[int64][]chunk.Series{}
	for _, s := range run {
		cutoff := h.Cutoff(s.Labels)
		if cutoff > min(within.Maxt, sel.Maxt) {
			continue
		}
		if cutoff > max(within.Mint, sel.Mint) {
			if _, ok := after[cutoff]; !ok {
				later := sel
				later.Mint = cutoff
				if after[cutoff], err = from(later); err != nil {
					return nil, err
				}
			}
			if _, found := slices.BinarySearchFunc(after[cutoff], s, chunk.CompareSeries); !found {
				continue
			}
		}
		kept = append(kept, s)
	}
	return kept, nil
}

// Expiry returns the policy of retention by selector that is in force.
func (db *DB) Expiry() expiry.Policy { return db.policies.Load().Current }

// Expire puts the last policy of a history into force, and applies those before it that this DB has missed. It takes effect at
// once and is durable. A policy that is older than the one in force is ignored, and an empty history ends the rules in force.
// Samples that have expired stay hidden under later policies, unless they are written again.
func (db *DB) Expire(ctx context.Context, h expiry.History) error {
	if _, changes := db.policies.Load().successor(h); !changes {
		return nil
	}
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	old := db.policies.Load()
	current, changes := old.successor(h)
	if !changes {
		return nil
	}
	ended := slices.DeleteFunc(slices.Clone(h.Past()), func(p expiry.Policy) bool { return p.Origin == old.Current.Origin && p.Number < old.Current.Number })
	if !current.Rules.Equal(old.Current.Rules) || current.Today < old.Current.Today {
		if !slices.ContainsFunc(ended, func(p expiry.Policy) bool { return !p.Follows(old.Current) }) {
			ended = append(ended, old.Current)
		}
	}
	if db.head.OldestSample() < ended.Latest() { // Only parts have sequence numbers.
		if err := db.flusher.flush(ctx, maxTime); err != nil {
			return fmt.Errorf("flush before changing the retention rules: %w", err)
		}
	}
	next := &policies{Current: current, Retired: slices.Clone(old.Retired), generation: old.generation + len(ended)}
	for _, p := range ended {
		if p.Latest() != expiry.Never {
			next.Retired = append(next.Retired, retired{p, db.parts.nextSeq})
		}
	}
	db.sweeper.dueAt = time.Time{} // Until a part has been inspected, queries try the rules on each of its series.
	return db.setPolicies(next)
}

// successor returns the policy that a history puts into force, and whether that is a change.
func (ps *policies) successor(h expiry.History) (expiry.Policy, bool) {
	own, p := ps.Current, h.Current()
	if len(h) == 0 { // The number stays, in case the history is only not known yet.
		return expiry.Policy{Origin: own.Origin, Number: own.Number}, len(own.Rules) > 0
	}
	return p, p.Follows(own) || p.Number == own.Number && len(p.Rules) != len(own.Rules)
}

// setPolicies makes ps effective, first on disk.
func (db *DB) setPolicies(ps *policies) error {
	ps.Version = policiesVersion
	value, err := json.Marshal(ps)
	if err == nil {
		err = db.storeRoom()
	}
	if err == nil {
		err = db.format.add(withStarts)
	}
	if err == nil {
		err = db.store.Set(keys.Expiry(), value, pebble.Sync)
	}
	if err != nil {
		return fmt.Errorf("write retention rules: %w", err)
	}
	db.policies.Store(ps)
	return nil
}

func (db *DB) loadPolicies() error {
	ps := &policies{}
	value, closer, err := db.store.Get(keys.Expiry())
	if err == nil {
		err = errors.Join(json.Unmarshal(value, ps), closer.Close())
		if err == nil && ps.Version != policiesVersion {
			err = fmt.Errorf("version %d is not known", ps.Version)
		}
	}
	if err != nil && !errors.Is(err, pebble.ErrNotFound) {
		return fmt.Errorf("read retention rules: %w", err)
	}
	for _, r := range ps.Retired { // Its parts may be gone, and new ones must not get their numbers.
		db.parts.nextSeq = max(db.parts.nextSeq, r.Before)
	}
	db.policies.Store(ps)
	return nil
}
