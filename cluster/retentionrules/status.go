package retentionrules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/expiry"
)

// Status is the response of StatusPath.
type Status struct {
	// General is how long series without a rule are kept.
	General model.Duration `json:"general"`
	// Rules are in force.
	Rules   []Rule   `json:"rules"`
	Pending *Pending `json:"pending,omitempty"`
	// Differing are the live nodes whose configuration is not known to have the rules of this one's.
	Differing []string `json:"differing,omitempty"`
}

// Pending are rules that wait because they shorten the retention.
type Pending struct {
	ID    string `json:"id"`
	Rules []Rule `json:"rules"`
	// Remaining is the rest of the wait. It begins when the nodes in WaitsFor, which are down, have the rules too.
	Remaining model.Duration `json:"remaining"`
	WaitsFor  []string       `json:"waitsFor,omitempty"`
}

// Preview is the response of PreviewPath.
type Preview struct {
	General model.Duration `json:"general"`
	// InForce is set if these are the rules in force, and Shortens if they would have to wait.
	InForce  bool   `json:"inForce"`
	Shortens bool   `json:"shortens"`
	Rules    []Rule `json:"rules"`
}

// Rule describes a rule.
type Rule struct {
	Match string         `json:"match"`
	Keep  model.Duration `json:"keep"`
	// Cutoff is the time before which its series have no samples, or would have none. It is zero if nothing has expired yet.
	Cutoff time.Time `json:"cutoff,omitzero"`
	// Effect is missing for a rule in force, and while it is not known.
	Effect *Effect `json:"effect,omitempty"`
}

// MatchesNothing reports whether the rule is known to apply to no stored series.
func (r Rule) MatchesNothing() bool {
	return r.Effect != nil && r.Effect.Matched != nil && *r.Effect.Matched == Matched{}
}

// String says what the rule expires, and how many series it matches if that is known. Users' text in it is quoted.
func (r Rule) String() string {
	switch {
	case r.Effect == nil || r.Effect.Matched == nil:
		return r.describeExpiry()
	case r.MatchesNothing():
		return fmt.Sprintf("%s keeps %s: it matches no series", r.Match, r.Keep)
	case r.Effect.Matched.AtLeast:
		return fmt.Sprintf("%s; it matches at least %d series", r.describeExpiry(), r.Effect.Matched.Series)
	}
	return fmt.Sprintf("%s; it matches %d series", r.describeExpiry(), r.Effect.Matched.Series)
}

func (r Rule) describeExpiry() string {
	text, day := fmt.Sprintf("%s keeps %s", r.Match, r.Keep), r.Cutoff.Format(time.DateOnly)
	switch e := r.Effect; {
	case r.Cutoff.IsZero():
		return text
	case e == nil:
		return text + ": no samples before " + day
	case e.Series == 0 && !e.AtLeast:
		return text + ": it has no series with samples before " + day
	}
	series, verb := fmt.Sprint(r.Effect.Series), "lose their"
	if r.Effect.AtLeast {
		series = "at least " + series
	} else if r.Effect.Series == 1 {
		verb = "loses its"
	}
	text = fmt.Sprintf("%s: %s series %s samples before %s", text, series, verb, day)
	if len(r.Effect.Examples) > 0 {
		text += ", for example of " + strings.ReplaceAll(strings.Trim(fmt.Sprintf("%q", r.Effect.Examples), "[]"), `" "`, `", "`)
	}
	return text
}

func describe(p expiry.Policy, effects []Effect) []Rule {
	rules := make([]Rule, len(p.Rules))
	for i, r := range p.Rules {
		rules[i] = Rule{Match: r.Selector(), Keep: model.Duration(r.Keep())}
		if cutoff := p.CutoffOf(i); cutoff != expiry.Never {
			rules[i].Cutoff = time.UnixMilli(cutoff).UTC()
		}
		if i < len(effects) {
			rules[i].Effect = &effects[i]
		}
	}
	return rules
}

// Status returns the state of retention by selector, as this node knows it.
func (k *Keeper) Status() Status {
	r, s := k.opts.State.record(), k.survey()
	current := r.History.Current()
	status := Status{General: model.Duration(k.opts.General()), Rules: describe(current, nil), Differing: s.differing}
	if len(s.rules)+len(current.Rules) > 0 {
		status.Differing = slices.Concat(s.differing, s.silent)
	}
	if p := r.Pending; p != nil {
		status.Pending = &Pending{
			ID: p.Rules.ID(), Rules: describe(asOf(p.Rules, k.opts.Now()), p.Effects), Remaining: model.Duration((Delay - p.Waited).Round(time.Minute)),
		}
		if !p.Started {
			status.Pending.WaitsFor = s.absent
		}
	}
	return status
}
