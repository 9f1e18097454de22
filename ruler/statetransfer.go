package ruler

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// inheritable is how long after its last evaluation a rule that was removed from all groups can come back and recover
	// its alerts.
	inheritable = time.Hour
	// seamless is the longest pause of a rule between two groups after which the new group makes up for the timestamps
	// between.
	seamless = time.Minute
)

// identity has what makes rules of different groups the same rule.
type identity struct {
	kind                       rules.Kind
	owner, name, labels, query string
	global                     bool
}

func identityOf(g *ledger.Group, r *rules.Rule) identity {
	return identity{r.Kind, g.Key.Owner, r.Name, r.Labels.String(), r.Query(), g.Mode.IsGlobal()}
}

// namesakes returns the key under which places lists the rules that have this name and are in no group any more.
func (id identity) namesakes() identity {
	id.labels, id.query = "", ""
	return id
}

// place is where a rule is evaluated now or was evaluated last.
type place struct {
	group   *ledger.Group
	removed bool
	rule    rules.ID
}

// places returns where each rule has been evaluated.
func (r *Ruler) places(view *ledger.View) map[identity][]place {
	all, current := map[identity][]place{}, map[identity]bool{}
	add := func(g *ledger.Group, left bool) {
		p := r.parse(g)
		if p.err != nil {
			return
		}

		known := reported(g)
		evaluated := g.At != 0 && g.At >= r.opts.Takeover.At // Otherwise another cluster may have evaluated the rules since.
		for i := range p.group.Rules {
			rule := &p.group.Rules[i]
			id := identityOf(g, rule)
			if !left {
				current[id] = true
			}
			if !evaluated || !known[rule.ID] {
				continue
			}

			here := place{g, left, rule.ID}
			all[id] = append(all[id], here)
			if !current[id] {
				all[id.namesakes()] = append(all[id.namesakes()], here)
			}
		}
	}

	for _, g := range view.Groups {
		add(g, false)
	}
	for _, l := range view.Removed {
		add(l.Group, true)
	}
	return all
}

// reported returns the rules that a group has evaluated or taken over from other groups.
func reported(g *ledger.Group) map[rules.ID]bool {
	known := make(map[rules.ID]bool, len(g.Rules))
	for i := range g.Rules {
		known[g.Rules[i].ID] = true
	}
	return known
}

// absence returns how long a rule was not evaluated although it could have been: outages are not counted, since each
// evaluation handles them itself.
func absence(outages []ledger.Outage, from, to int64) int64 {
	length := to - from
	for _, o := range outages {
		length -= max(0, min(o.End, to)-max(o.Begin, from))
	}
	return length
}

// withWaits returns the outages, each extended by the time in which rules have waited for its samples.
func withWaits(outages []ledger.Outage, now int64) []ledger.Outage {
	all := slices.Clone(outages)
	for i := range all {
		all[i].End = cmp.Or(all[i].Over, now)
	}
	return all
}

// stateTransfer has, for each rule that is new in a group, the place where it was last evaluated, if any.
type stateTransfer struct {
	group *ledger.Group
	read  *rules.Group
	rules []ruleTransfer
	// replaced has the removed rules with the names of the group's rules, if the group is new. They pass on no alerts, but the
	// group continues after their last timestamp: an earlier start would double their series, and a later one would leave a gap.
	replaced []place
}

type ruleTransfer struct {
	rule rules.ID
	from place
}

// planStateTransfer returns the heritage of a group, nil if there is none.
func (r *Ruler) planStateTransfer(g *ledger.Group, p *parsed, places func() map[identity][]place) *stateTransfer {
	if p.err != nil {
		return nil
	}
	h, known := &stateTransfer{group: g, read: p.group}, reported(g)
	for i := range p.group.Rules {
		rule := &p.group.Rules[i]
		if known[rule.ID] {
			continue
		}

		id := identityOf(g, rule)
		same, namesakes := places()[id], places()[id.namesakes()]
		if len(same) > 0 {
			h.rules = append(h.rules, ruleTransfer{rule.ID, lastPlace(same)})
		}

		// An alerting rule that has never run is no reason to start in the past, since it could fire for a time before it existed.
		continues := len(same) > 0 || rule.Kind == rules.Recording
		if g.At == 0 && continues && len(namesakes) > 0 {
			h.replaced = append(h.replaced, lastPlace(namesakes))
		}
	}
	if len(h.rules)+len(h.replaced) == 0 {
		return nil
	}
	return h
}

func lastPlace(all []place) place {
	return slices.MaxFunc(all, func(a, b place) int { return cmp.Compare(a.group.At, b.group.At) })
}

// command makes the rules continue with their alerts, unless they were in no group for too long. A new group continues after
// the last timestamp of the previous one if that ended just now. It returns nil if there is nothing to take over.
func (h *stateTransfer) command(outages []ledger.Outage, now int64) *ledger.StateTransfer {
	g := h.group
	c := &ledger.StateTransfer{Owner: g.Key.Owner, Namespace: g.Key.Namespace, Name: g.Key.Name, Edit: g.Edit}
	alerts, begun, pauses := false, g.Begun(), withWaits(outages, now)
	continueAfter := func(from *ledger.Group) {
		if absence(pauses, h.read.Next(from.At), now) >= (h.read.Interval + seamless).Milliseconds() {
			return
		}
		c.Since = max(c.Since, from.At)
		begun = min(g.Begun(), c.Since)
		if from.Deferred != 0 {
			c.Deferred = min(from.Deferred, cmp.Or(c.Deferred, from.Deferred))
		}
	}

	for _, one := range h.replaced {
		continueAfter(one.group)
	}
	for _, one := range h.rules {
		from := one.from.group
		if absence(pauses, from.At, now) >= inheritable.Milliseconds() {
			continue
		}
		c.Rules = append(c.Rules, ledger.RuleTransfer{Rule: one.rule, From: from.Edit, Of: one.from.rule, Later: from.At})
		alerts = alerts || len(from.Alerts[one.from.rule]) > 0
		if g.At == 0 && one.from.removed {
			continueAfter(from)
		}
	}
	if !alerts && c.Since == 0 {
		return nil
	}
	before := h.read.Next(begun) - h.read.Interval.Milliseconds()
	for i := range c.Rules { // Later holds the last evaluation of the rule up to here.
		c.Rules[i].Later = max(0, absence(outages, c.Rules[i].Later, before))
	}
	return c
}

// transferred reports whether a group shows the effect of a command, or has been evaluated too early for it to have one.
func transferred(g *ledger.Group, c *ledger.StateTransfer) bool {
	if len(c.Rules) > 0 {
		return g.Has(c.Rules[0].Rule)
	}
	return g.At != 0 || g.Since != 0 && g.Since <= c.Since
}

// transferState commits the heritage, and returns once this node has applied it, or ctx has ended.
func (r *Ruler) transferState(ctx context.Context, h *stateTransfer) {
	view, changed := r.opts.Ledger.View()
	for !r.isTold(view, r.opts.Clock.Now().UnixMilli()) { // An outage may just have ended.
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		view, changed = r.opts.Ledger.View()
	}
	c := h.command(view.Outages, r.opts.Clock.Now().UnixMilli())
	if c == nil {
		return
	}
	key := h.group.Key
	for failures := 1; ; failures++ {
		_, err := r.change(ctx, &ledger.Command{StateTransfer: c})
		if _, ok := errors.AsType[*ledger.RefusedError](err); ok {
			r.opts.Logger.Warn("Could not carry over alerts from another rule group; the rules start without them", "group", key.String(), "err", err)
			return
		}
		if err == nil {
			break
		}
		if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
			return
		}
	}
	for {
		view, changed := r.opts.Ledger.View()
		if g := view.Group(key); g == nil || g.Edit != c.Edit || transferred(g, c) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
