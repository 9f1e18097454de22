package index

import "github.com/RoaringBitmap/roaring/v2"

// Source is an index on which matchers are evaluated. Its bitmaps may be shared, and are read-only.
type Source interface {
	// All returns all series.
	All() *roaring.Bitmap
	// Postings returns the series with this label; nil if there are none.
	Postings(name, value string) (*roaring.Bitmap, error)
	// Values calls fn for each value of the label name in order until it returns false.
	Values(name string, fn func(value string) bool) error
	// Names calls fn for each label name in order until it returns false.
	Names(fn func(name string) bool) error
}

// nameSource is a Source that may know the series with a label name without going through its values.
type nameSource interface {
	// WithName returns the series that have the label with any value; nil if it does not know them.
	WithName(name string) (*roaring.Bitmap, error)
}

// guardEvery is the number of values between two checks. A value costs at most one match of a regular expression or one
// lookup, so that checks are a few milliseconds apart.
const guardEvery = 128

// Guard returns src with periodic calls of check, whose error stops the evaluation and is returned. It is not safe for
// concurrent use.
func Guard(src Source, check func() error) Source { return &guarded{Source: src, check: check} }

type guarded struct {
	Source
	check func() error
	asked int // number of calls of Postings
}

func (g *guarded) Values(name string, fn func(value string) bool) error {
	n := 0
	var failed error
	err := g.Source.Values(name, func(value string) bool {
		if n++; n%guardEvery == 0 {
			if failed = g.check(); failed != nil {
				return false
			}
		}
		return fn(value)
	})
	if failed != nil {
		return failed
	}
	return err
}

func (g *guarded) Postings(name, value string) (*roaring.Bitmap, error) {
	if g.asked++; g.asked%guardEvery == 0 {
		if err := g.check(); err != nil {
			return nil, err
		}
	}
	return g.Source.Postings(name, value)
}
