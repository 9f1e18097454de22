package eval

import (
	"errors"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql/parser/posrange"
	"github.com/prometheus/prometheus/util/annotations"
)

// Note is an annotation from another node. It has no position in the query's text, which only the node that received
// the query knows. It always refers to the range.
type Note struct {
	Info bool // Else it is a warning.
	Text string
	// Place is the number of the expression that it belongs to: see Expr.within.
	Place int
}

func noteOf(text string, err error, place int) Note {
	return Note{Info: errors.Is(err, annotations.PromQLInfo), Text: text, Place: place}
}

// Notes converts annotations of a part for sending.
func Notes(a annotations.Annotations) []Note {
	var out []Note
	for text, err := range a {
		n := noteOf(text, err, 0)
		if own := (*annotation)(nil); errors.As(err, &own) {
			n.Place = own.place
		}
		out = append(out, n)
	}
	slices.SortFunc(out, func(a, b Note) int { return strings.Compare(a.Text, b.Text) })
	return out
}

// Annotate converts notes back to annotations. It returns false if one belongs to an unknown expression.
func (x *Expr) Annotate(notes []Note) (annotations.Annotations, bool) {
	var out annotations.Annotations
	places := x.within()
	for _, n := range notes {
		if n.Place < 0 || n.Place >= len(places) {
			return nil, false
		}
		out.Add(places[n.Place].annotation(n))
	}
	return out, true
}

// forgetPlaces is called once all parts of an expression are merged. Places only order the annotations of one expression.
func forgetPlaces(all annotations.Annotations) {
	for _, err := range all {
		if a, ok := errors.AsType[*annotation](err); ok {
			a.place = 0
		}
	}
}

func (x *Expr) annotation(n Note) *annotation {
	a := &annotation{text: n.Text, level: annotations.PromQLWarning, place: n.Place, at: x.position}
	if n.Info {
		a.level = annotations.PromQLInfo
	}
	return a
}

// annotation is like promql's own annotations: an error that names its position in the query once it knows the query.
type annotation struct {
	text  string
	level error
	place int
	at    posrange.PositionRange
	query string
}

// Error returns the text, with the position if the query is known.
func (a *annotation) Error() string {
	if a.query == "" {
		return a.text
	}
	return a.text + " (" + a.at.StartPosInput(a.query, 0) + ")"
}

// Unwrap returns the kind: info or warning.
func (a *annotation) Unwrap() error { return a.level }

// SetQuery sets the query's text for the position.
func (a *annotation) SetQuery(query string) { a.query = query }

// Merge joins annotations with the same text. As in the engine, the one that was evaluated last is kept.
func (a *annotation) Merge(other error) error {
	if b := (*annotation)(nil); errors.As(other, &b) && b.place > a.place {
		return b
	}
	return a
}
