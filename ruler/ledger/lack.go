package ledger

import (
	"github.com/barograph-db/barograph/storage/coverage"
)

// Lack summarizes the coverage of a rule's evaluation in at most shortText bytes. It is zero if nothing was missing.
type Lack struct {
	// Causes has a bit for each of coverage.Causes.
	Causes uint16 `json:"causes"`
	// Mint and Maxt include all missing times.
	Mint int64 `json:"mint"`
	Maxt int64 `json:"maxt"`
	// Left is set if the rule was therefore left to the other active site.
	Left bool `json:"left,omitempty"`
}

// LackOf summarizes a coverage.
func LackOf(c coverage.Coverage) Lack {
	if c.Complete() {
		return Lack{}
	}

	l := Lack{Mint: c.Missing[0].Mint, Maxt: c.Missing[0].Maxt}
	for _, m := range c.Missing {
		l.Mint, l.Maxt = min(l.Mint, m.Mint), max(l.Maxt, m.Maxt)
	}
	for i, cause := range coverage.Causes() {
		if c.Has(cause) {
			l.Causes |= 1 << i
		}
	}
	return l
}

// Coverage returns one entry for each cause.
func (l Lack) Coverage() (c coverage.Coverage) {
	for i, cause := range coverage.Causes() {
		if l.Causes&(1<<i) != 0 {
			c.Missing = append(c.Missing, coverage.Missing{Cause: cause, Mint: l.Mint, Maxt: l.Maxt})
		}
	}
	return c
}
