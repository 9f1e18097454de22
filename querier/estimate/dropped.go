package estimate

import (
	"iter"

	"github.com/barograph-db/barograph/storage/chunk"
)

// Dropped says how many histograms downsampling has dropped between the kept ones of a series. A rate needs their number, but the
// values of only those at the borders of its ranges.
type Dropped struct {
	// Inexact is the width of the windows if a rate may differ from that of raw samples, and otherwise 0.
	Inexact int64

	filler *Filler
	gaps   []gap // from the last call of Intervals on
}

// Dropped reads the timestamps of settled chunks. The result is valid until the Filler is used for another series.
func (f *Filler) Dropped(chunks []chunk.Chunk) (Dropped, error) {
	o, err := f.outline(chunks)
	if err != nil || len(o.gaps) == 0 {
		return Dropped{}, err
	}

	d := Dropped{filler: f, gaps: o.gaps}
	isInexact := f.irregular(&o) != nil
	for i := 0; !isInexact && i < len(o.gaps); i++ {
		isInexact = f.sees(&o, o.gaps[i])
	}
	if isInexact {
		d.Inexact = o.width
	}
	return d, nil
}

// Intervals returns the number of scrape intervals from one kept histogram to the next, which is 1 if none was dropped between
// them. It must be called in the order of time.
func (d *Dropped) Intervals(from, to int64) int64 {
	for len(d.gaps) > 0 && d.gaps[0].to < to {
		d.gaps = d.gaps[1:]
	}
	if len(d.gaps) == 0 || d.gaps[0].from != from || d.gaps[0].to != to {
		return 1
	}
	return d.gaps[0].intervals
}

// Borders yields the dropped histograms that are the first or the last of a range, after Intervals has returned more than 1. Each
// has its time, and the number of intervals since the kept one before it.
func (d *Dropped) Borders() iter.Seq2[int64, int64] {
	return func(yield func(t, intervals int64) bool) {
		f := d.filler
		f.picked = f.picks(f.picked, d.gaps[0], Ends)
		for _, p := range f.picked {
			if !yield(p.t, p.i) {
				return
			}
		}
	}
}
