package standby

import (
	"maps"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
)

const (
	// compareEvery is the time between two comparisons of a slot. Someone may write late samples all the time.
	compareEvery = 5 * time.Minute
	// compareShare says that a node of the primary works on comparisons for a tenth of the time.
	compareShare = 10
)

// plan decides what to do next about the backlog. Only its cursor is committed; losing the rest costs some comparisons, and
// the pages of unfinished partitions.
type plan struct {
	cursor Cursor
	// differing is the part of the backlog that has been compared, and has to be read.
	differing feed.Backlog
	// postponed is what has to wait for the next round.
	postponed []feed.TimeRange
	// running is the time range of the last step, and changed is what has changed in it since that step began.
	running feed.TimeRange
	changed feed.Backlog

	unfinished unfinished

	compared       map[int64]comparison // by the start of the slot
	nextComparison time.Time
}

// comparison is the last one of a slot. It takes many steps.
type comparison struct {
	// left has the partitions that were due when the comparison began, and have not been compared yet.
	left feed.Partitions
	// at is when one of those was last compared. The next comparison may begin compareEvery later. Partitions that become due
	// meanwhile do not move it, or a trickle of late samples would postpone that comparison forever.
	at time.Time
	// partitions have been compared. Those that are waiting have changed again since.
	partitions, waiting feed.Partitions
}

// advance records the result of one task of a step that was to compare some partitions.
func (c *comparison) advance(due feed.Partitions, r result, now time.Time) {
	if c.partitions.Empty() {
		c.left = due
	}
	if !c.left.And(r.Occupied).Empty() {
		c.at = now
	}
	c.left = c.left.Without(r.Occupied).Without(r.Differing)
	c.partitions = c.partitions.With(r.Occupied)
}

// step is the work for a wave, which may do only a part of it.
type step struct {
	kind taskKind
	feed.TimeRange
}

func newPlan(c Cursor) plan { return plan{cursor: c, compared: map[int64]comparison{}} }

// learn advances the cursor at the start of a round.
func (p *plan) learn(advance func(Cursor) Cursor) {
	// Advancing a cursor without a backlog shows what this round adds.
	empty := p.cursor
	empty.Backlog = nil
	for _, r := range advance(empty).Backlog {
		p.unfinished.noteChange(r)
		r.Mint, r.Maxt = max(r.Mint, p.running.Mint), min(r.Maxt, p.running.Maxt)
		p.changed = p.changed.With(r).Limit()
	}

	p.cursor = advance(p.cursor)
	p.postponed = nil

	// What has passed the retention has left the backlog.
	if len(p.cursor.Backlog) == 0 {
		p.differing = nil
	} else {
		p.differing = p.differing.From(p.cursor.Backlog[0].Mint)
	}
}

// due returns a cursor with the part of a backlog that is not postponed.
func (p *plan) due(b feed.Backlog) Cursor {
	c := p.cursor
	c.Backlog = b
	for _, r := range p.postponed {
		c.Cursor = c.Done(r)
	}
	return c
}

// newest returns what is left to read of the last minutes.
func (p *plan) newest() []feed.TimeRange { return p.due(p.cursor.Backlog).Newest() }

// next begins the next step for the older backlog, newest first. It returns false if there is nothing to do now.
func (p *plan) next(now time.Time, hurry bool) (step, bool) {
	s, ok := p.nextToCompare(now, hurry)
	if differing, some := p.due(p.differing).Older(); some && (!ok || differing.Maxt >= s.Mint) {
		s, ok = step{copyTask, differing}, true
	}

	if !ok {
		return step{}, false
	}
	if s.Maxt < p.cursor.Stored && s.kind == copyTask {
		s.kind = importTask
		p.unfinished.begin(s.Span)
	}
	p.running, p.changed = s.TimeRange, nil
	return s, true
}

// nextToCompare returns the newest part of the older backlog that may be compared now.
func (p *plan) nextToCompare(now time.Time, hurry bool) (step, bool) {
	if !hurry && now.Before(p.nextComparison) {
		return step{}, false
	}
	maps.DeleteFunc(p.compared, func(_ int64, c comparison) bool { return now.Sub(c.at) >= compareEvery })

	unknown := p.due(p.cursor.Backlog)
	for _, r := range p.differing {
		unknown.Cursor = unknown.Done(feed.TimeRange{Span: r.Span, Partitions: r.Partitions()})
	}
	for {
		r, ok := unknown.Older()
		if !ok {
			return step{}, false
		}

		// Every partition gets its turn before any is compared again.
		start := slotStart(r.Mint, slot)
		last := p.compared[start]
		if rest := r.Partitions.Without(last.partitions); !rest.Empty() {
			return step{compareTask, feed.TimeRange{Span: r.Span, Partitions: rest}}, true
		}
		if hurry {
			delete(p.compared, start)
			return step{compareTask, r}, true
		}

		// Where the standby has nothing, it need not wait for the next comparison.
		if rest := r.Partitions.Without(last.waiting); !rest.Empty() {
			return step{findEmptyTask, feed.TimeRange{Span: r.Span, Partitions: rest}}, true
		}
		unknown.Cursor = unknown.Done(r)
	}
}

// apply records what a task has done or postponed.
func (p *plan) apply(r result) {
	for _, done := range r.Done {
		p.cursor.Cursor = p.cursor.Done(done)
		p.differing = p.differing.Without(done)
	}
	p.postponed = append(p.postponed, r.Postponed...)
}

// finish records the result of one task of the last step.
func (p *plan) finish(s step, r result, now time.Time) {
	p.apply(r)
	p.differing = p.differing.With(feed.BacklogRange{Span: s.Span, Changed: r.Differing})

	// The task may have read the range before the changes that rounds have reported meanwhile.
	for _, changed := range p.changed {
		p.cursor.Backlog = p.cursor.Backlog.With(changed)
	}

	if s.kind == importTask {
		for _, changed := range p.unfinished.advance(r) {
			p.cursor.Backlog = p.cursor.Backlog.With(changed)
		}
	}

	if r.Occupied.Empty() {
		return
	}
	start := slotStart(s.Mint, slot)
	last := p.compared[start]
	if s.kind == findEmptyTask {
		last.waiting = last.waiting.With(r.Occupied)
	} else {
		last.advance(s.Partitions, r, now)
	}
	p.compared[start] = last

	if resume := now.Add((compareShare - 1) * r.PrimaryTime); resume.After(p.nextComparison) {
		p.nextComparison = resume
	}
}
