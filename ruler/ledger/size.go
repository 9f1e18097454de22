package ledger

import (
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
)

// Sizes are those of the encoded form: exact for texts, the maximum for everything else.
const (
	groupBytes  = 350
	reportBytes = 100 // without its error
	globalBytes = 80  // the mode of a global group, or the fields that only its reports have
	alertBytes  = 300 // with its share of the rule's list
)

// quoted returns the size of a text in JSON.
func quoted(s string) int {
	n := 2 + len(s)
	for _, c := range s {
		if c < ' ' || c == '"' || c == '\\' || c >= '\u2028' {
			n += escaped(c) - utf8.RuneLen(c)
		}
	}
	return n
}

func escaped(c rune) int {
	switch c {
	case '"', '\\', '\b', '\f', '\n', '\r', '\t':
		return 2
	case '\u2028', '\u2029':
		return 6
	case utf8.RuneError: // Of one byte, or of three.
		return 8
	}
	if c < ' ' {
		return 6
	}
	return utf8.RuneLen(c)
}

// clip shortens a text so that it takes at most that many bytes in JSON.
func clip(s string, most int) string {
	n := 2
	for i, c := range s {
		if n += escaped(c); n > most {
			return s[:i]
		}
	}
	return s
}

// size returns the bytes that the group takes in a snapshot. It includes a report with a short error for each rule in the
// text, so that there is always room for the reports of evaluations.
func (g *Group) size() int {
	n := groupBytes + ownerSize(g.Key.Owner) + quoted(g.Key.Namespace) + quoted(g.Key.Name) + quoted(g.YAML)
	reports := max(len(g.Rules), strings.Count(g.YAML, "expr:"))
	n += reports * (reportBytes + shortText)
	if g.Mode.IsGlobal() {
		n += (1 + reports) * globalBytes
	}
	for _, r := range g.Rules {
		n += max(0, quoted(r.Err)-shortText)
	}
	for _, alerts := range g.Alerts {
		for _, a := range alerts {
			n += Size(a)
		}
	}
	return n
}

// ownerSize returns the bytes of the fields that only groups with an owner have.
func ownerSize(owner string) int {
	if owner == "" {
		return 0
	}
	return len(`"user":,"paused":true,`) + quoted(owner)
}

// Size returns the bytes of an encoded alert, 0 for nil.
func Size(a *alert.Alert) int {
	if a == nil {
		return 0
	}
	n := alertBytes
	count := func(l labels.Label) { n += 2 + quoted(l.Name) + quoted(l.Value) }
	a.Labels.Range(count)
	a.Annotations.Range(count)
	return n
}

// Size returns the bytes of the evaluation in a command.
func (e *Evaluated) Size() int {
	n := groupBytes + ownerSize(e.Owner) + quoted(e.Namespace) + quoted(e.Name)
	for i := range e.Rules {
		n += reportBytes + quoted(e.Rules[i].Err)
		if e.Rules[i].Lacked != (Lack{}) {
			n += shortText
		}
		if e.Rules[i].Missing != "" {
			n += globalBytes
		}
	}
	for i := range e.Alerts {
		c := &e.Alerts[i]
		for j := range c.Put {
			n += alertBytes + c.Put[j].Labels.size() + c.Put[j].Annotations.size()
		}
		for _, gone := range c.Gone {
			n += alertBytes + gone.size()
		}
	}
	return n
}

func (s LabelSet) size() (n int) {
	for _, text := range s {
		n += 1 + quoted(text)
	}
	return n
}
