package fanout

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// partSet returns the series of a part. If a node fails on the way, other nodes continue after the last series that was
// returned.
type partSet struct {
	*fanoutCall[chunk.SeriesSet]
	ctx    context.Context
	part   plan.Part
	cur    chunk.SeriesSet   // nil at the end
	opened []chunk.SeriesSet // cur and earlier sets, whose series are in use
	try    *try[chunk.SeriesSet]
	tries  int
	failed []plan.Node
	last   chunk.Series
	begun  bool
	err    error
}

func newPartSet(ctx context.Context, a *fanoutCall[chunk.SeriesSet], o Outcome[chunk.SeriesSet]) chunk.SeriesSet {
	s := &partSet{fanoutCall: a, ctx: ctx, part: o.Part, tries: 1}
	s.open(o.try, o.Values)
	return s
}

func (s *partSet) open(t *try[chunk.SeriesSet], sets []chunk.SeriesSet) {
	s.try, s.cur = t, merge.Sets(sets)
	s.opened = append(s.opened, s.cur)
}

// Next moves to the next series.
func (s *partSet) Next() bool {
	for s.err == nil && s.cur != nil {
		if s.cur.Next() {
			next := s.cur.At()
			if s.begun && series.Compare(next.Fingerprint, next.Labels, s.last.Fingerprint, s.last.Labels) <= 0 {
				continue // It was given before the node failed.
			}
			s.last, s.begun = next, true
			return true
		}
		err := s.cur.Err()
		if err == nil {
			return false
		}
		s.goOn(err)
	}
	return false
}

// goOn continues with other nodes in place of the one that failed.
func (s *partSet) goOn(err error) {
	var node *nodeError
	if s.try.final(err) || !errors.As(err, &node) {
		s.err = err
		return
	}
	s.try.end()
	for failed := []plan.Node{node.node}; ; {
		s.failed = append(s.failed, failed...)
		p, parts, lost := s.replace(s.ctx, s.part, s.failed, s.tries, err)
		if lost != nil || len(parts) == 0 {
			s.err, s.cur = lost, nil
			return
		}
		s.tries++
		res := s.attempt(s.begin(s.ctx, p, s.part, explain.Instead), parts)
		switch {
		case res.err == nil:
			res.try.accept()
			s.open(res.try, res.values)
			return
		case res.final:
			s.err = res.err
			return
		}
		failed, err = s.faulty(s.ctx, res), res.err
	}
}

// At returns the series.
func (s *partSet) At() chunk.Series { return s.last }

// Err returns what ended the set early.
func (s *partSet) Err() error { return s.err }

// Left implements chunk.Left.
func (s *partSet) Left() int { return chunk.Left(s.cur) }

// Close ends the life of all series.
func (s *partSet) Close() error {
	var errs []error
	for _, set := range s.opened {
		errs = append(errs, set.Close())
	}
	s.try.end()
	return errors.Join(errs...)
}

// nodeSet adds the node's name to errors.
type nodeSet struct {
	chunk.SeriesSet
	node plan.Node
}

// Err returns what ended the set early.
func (s nodeSet) Err() error {
	if err := s.SeriesSet.Err(); err != nil {
		return &nodeError{s.node, err}
	}
	return nil
}

// Left implements chunk.Left.
func (s nodeSet) Left() int { return chunk.Left(s.SeriesSet) }
