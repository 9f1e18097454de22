package index

import (
	"cmp"

	"github.com/RoaringBitmap/roaring/v2"
)

// Source is an index on which matchers are evaluated. Its bitmaps may be shared, and are read-only.
type Source interface {
	// All returns all series.
	All() *roaring.Bitmap
	// Postings returns the series with this label; nil if there are none.
	Postings(name, value string) (*roaring.Bitmap, error)
	// AddPostings adds the series with this label to a union.
	AddPostings(name, value string, to *Union) error
	// AddChosen offers the values of the label name that have the prefix in order, and adds the series of the chosen ones to a union.
	AddChosen(name, prefix string, choose Chooser, to *Union) error
	// Values calls fn in order for each value of the label name that has the prefix, until it returns false.
	Values(name, prefix string, fn func(value string) bool) error
	// Names calls fn for each label name in order until it returns false.
	Names(fn func(name string) bool) error
}

// Chooser reports whether the series of a label value are wanted, and whether further values may be.
type Chooser func(value string) (add, more bool)

// nameSource is a Source that may know the series with a label name without going through its values.
type nameSource interface {
	// WithName returns the series that have the label with any value; nil if it does not know them. The caller owns the result.
	WithName(name string) (*roaring.Bitmap, error)
}

// The time of a lookup, and of a match of a regular expression, grows with the length of the value. So checks are apart by a number of
// bytes: 128 short values, or one long one.
const (
	guardEvery     = 4 << 10
	leastValueCost = 32
)

// Guard returns src with periodic calls of check, whose error stops the evaluation and is returned. It is not safe for
// concurrent use.
func Guard(src Source, check func() error) Source { return &guarded{Source: src, check: check} }

type guarded struct {
	Source
	check     func() error
	unchecked int // cost of the values since the last check
}

// visit counts a value that is about to be matched or looked up. g may be nil.
func (g *guarded) visit(value string) error {
	if g == nil {
		return nil
	}
	if g.unchecked += max(len(value), leastValueCost); g.unchecked < guardEvery {
		return nil
	}
	g.unchecked = 0
	return g.check()
}

func (g *guarded) Values(name, prefix string, fn func(value string) bool) error {
	var failed error
	err := g.Source.Values(name, prefix, func(value string) bool {
		failed = g.visit(value)
		return failed == nil && fn(value)
	})
	if failed != nil {
		return failed
	}
	return err
}

func (g *guarded) Postings(name, value string) (*roaring.Bitmap, error) {
	if err := g.visit(value); err != nil {
		return nil, err
	}
	return g.Source.Postings(name, value)
}

func (g *guarded) AddPostings(name, value string, to *Union) error {
	if err := g.visit(value); err != nil {
		return err
	}
	return g.Source.AddPostings(name, value, to)
}

func (g *guarded) AddChosen(name, prefix string, choose Chooser, to *Union) error {
	var failed error
	err := g.Source.AddChosen(name, prefix, func(value string) (add, more bool) {
		failed = g.visit(value)
		if failed != nil {
			return false, false
		}
		return choose(value)
	}, to)
	return cmp.Or(failed, err)
}
