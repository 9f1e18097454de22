package coverage

import "slices"

// Action is what a reader does about missing samples.
type Action string

const (
	// Fail returns an error instead of a result.
	Fail Action = "fail"
	// FailAtEnd uses the result, and returns an error when all work is done.
	FailAtEnd Action = "fail at the end"
	// Wait reads the same samples again later.
	Wait Action = "wait"
	// Skip does not keep the result.
	Skip Action = "skip"
	// Warn uses the result, and shows what it lacks.
	Warn Action = "warn"
	// Defer leaves the work to the other site if that can do it, and is otherwise like Warn.
	Defer Action = "defer"
	// Record uses the result, and stores what it lacks.
	Record Action = "record"
	// Proceed uses the result. The samples that it lacks are accounted for in another way.
	Proceed Action = "proceed"
)

// Policy names a kind of reader. The zero value accepts only complete results.
type Policy uint8

const (
	// Query is for queries, lookups, backtests and the requests of other regions.
	Query Policy = iota + 1
	// PartialQuery is for the same readers, remote read and federation with partial_response.
	PartialQuery
	// Cache is for the result cache.
	Cache
	// Rule is for the evaluation of rules.
	Rule
	// PartialRule is for global rules with partial_response, and their backtests.
	PartialRule
	// RemoteRead is for remote read and federation, whose clients see no warnings.
	RemoteRead
	// ExportAPI is for the endpoint that barograph export and barograph import read.
	ExportAPI
	// Command is for the commands that store or compare results: export, backfill and compare.
	Command
	// AllowMissing is for export, import and backfill with --allow-missing.
	AllowMissing
	// Feed is for backups and standbys. They would take a read without some samples for a deletion.
	Feed
	// Move is for the copy of a shard. It must not wait for a dead node, which it may be replacing.
	Move
	// Import is for barograph import, whose source may be the last copy of the remaining samples.
	Import
)

// table has the action of each policy for each cause.
var table = [...][len(causes)]Action{
	// Unreachable, Isolated, Lost, Dropped, OnDownNode, Copying, RegionDown, ClockDisputed.
	0:            {Fail, Fail, Fail, Fail, Fail, Fail, Fail, Fail},
	Query:        {Fail, Warn, Warn, Warn, Warn, Warn, Fail, Warn},
	PartialQuery: {Warn, Warn, Warn, Warn, Warn, Warn, Warn, Warn},
	Cache:        {Skip, Skip, Skip, Skip, Skip, Skip, Skip, Skip},
	Rule:         {Fail, Warn, Warn, Warn, Warn, Defer, Fail, Warn},
	PartialRule:  {Warn, Warn, Warn, Warn, Warn, Defer, Warn, Warn},
	RemoteRead:   {Fail, Fail, Fail, Warn, Fail, Fail, Fail, Warn},
	ExportAPI:    {Fail, Fail, Warn, Warn, Warn, Warn, Fail, Warn},
	Command:      {Fail, Fail, Fail, Fail, Fail, Fail, Fail, Fail},
	AllowMissing: {Fail, Warn, Warn, Warn, Warn, Warn, Warn, Warn},
	Feed:         {Wait, Wait, Record, Record, Wait, Record, Wait, Proceed},
	Move:         {Wait, Wait, Proceed, Proceed, Proceed, Proceed, Wait, Proceed},
	Import:       {Fail, FailAtEnd, FailAtEnd, FailAtEnd, FailAtEnd, FailAtEnd, FailAtEnd, FailAtEnd},
}

// Action returns what the reader does about a cause. A cause of a later release is treated like Unreachable.
func (p Policy) Action(c Cause) Action {
	if !slices.Contains(causes[:], c) {
		c = Unreachable
	}
	return table[p][slices.Index(causes[:], c)]
}

// Accepts reports whether the reader uses a result that lacks samples for that cause.
func (p Policy) Accepts(c Cause) bool {
	action := p.Action(c)
	return action != Fail && action != Wait && action != Skip
}

// Check returns an *Error if the reader does not accept a result with this coverage.
func (p Policy) Check(c Coverage) error {
	refused := c.Filter(func(m Missing) bool { return !p.Accepts(m.Cause) })
	if refused.Complete() {
		return nil
	}
	return &Error{Refused: refused}
}

// Error means that a result lacks samples that its reader can't do without.
type Error struct{ Refused Coverage }

// Error says what is missing.
func (e *Error) Error() string { return e.Refused.String() }
