package cache

import (
	"errors"
	"strings"

	"github.com/prometheus/prometheus/util/annotations"
)

// promql's annotations change when they are merged or printed, so queries can't share them. The cache keeps their texts, and
// gives each query its own copies.

// placedNote is the part of promql's annotations that names their position.
type placedNote interface {
	error
	Unwrap() error
	SetQuery(string)
}

// cachedNote behaves like one of promql's annotations.
type cachedNote struct {
	text, withPosition string
	cause              error
	knowsQuery         bool
}

// Error returns the text, with the position if the query is known.
func (n *cachedNote) Error() string {
	if n.knowsQuery {
		return n.withPosition
	}
	return n.text
}

// Unwrap returns the kind of the annotation.
func (n *cachedNote) Unwrap() error { return n.cause }

// SetQuery shows or hides the position. The query is part of the key, so it is always the same.
func (n *cachedNote) SetQuery(query string) { n.knowsQuery = query != "" }

// Merge keeps this annotation.
func (n *cachedNote) Merge(error) error { return n }

// snapshotNotes converts the annotations of a query for the cache.
func snapshotNotes(notes annotations.Annotations, query string) annotations.Annotations {
	out := make(annotations.Annotations, len(notes))
	for key, err := range notes {
		placed, ok := errors.AsType[placedNote](err)
		if !ok {
			out[key] = err
			continue
		}
		n := &cachedNote{text: err.Error(), cause: placed.Unwrap()}
		placed.SetQuery(query)
		n.withPosition = err.Error()
		placed.SetQuery("")

		// Its details count the steps that were computed together, and would be wrong for other ones.
		if errors.Is(err, annotations.HistogramQuantileForcedMonotonicityInfo) {
			if position := strings.LastIndex(n.withPosition, " ("); position >= len(n.text) {
				n.withPosition = n.text + n.withPosition[position:]
			}
		}
		out[key] = n
	}
	return out
}

// unshareNotes replaces cached annotations by copies.
func unshareNotes(notes annotations.Annotations) {
	for key, err := range notes {
		if n, ok := errors.AsType[*cachedNote](err); ok {
			notes[key] = new(*n)
		}
	}
}
