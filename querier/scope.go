package querier

import (
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
)

// foreignQueryable restricts a Queryable that is not the engine's own to the scope of each selection's context. promql
// only selects series.
type foreignQueryable struct{ promstorage.Queryable }

// Querier returns a querier that restricts its selections.
func (f foreignQueryable) Querier(mint, maxt int64) (promstorage.Querier, error) {
	q, err := f.Queryable.Querier(mint, maxt)
	if err != nil {
		return nil, err
	}
	return foreignQuerier{q}, nil
}

type foreignQuerier struct{ promstorage.Querier }

// Select returns the matching series of the scope.
func (f foreignQuerier) Select(ctx context.Context, sorted bool, hints *promstorage.SelectHints, ms ...*labels.Matcher) promstorage.SeriesSet {
	return f.Querier.Select(ctx, sorted, hints, scope.Of(ctx).Restrict(ms)...)
}

// suffixes has, for each type of metric family, what the names of its series add to the family's name.
var suffixes = map[model.MetricType][]string{
	model.MetricTypeCounter:        {"_total", "_created"},
	model.MetricTypeHistogram:      {"_bucket", "_sum", "_count", "_created"},
	model.MetricTypeGaugeHistogram: {"_bucket", "_gsum", "_gcount", "_sum", "_count"},
	model.MetricTypeSummary:        {"_sum", "_count", "_created"},
	model.MetricTypeInfo:           {"_info"},
}

// The times of all samples, with room for arithmetic.
const earliest, latest = -1 << 61, 1 << 61

// metadataInScope returns the metadata of those families of which the context's scope has series. Like the metadata, the
// names come from the nodes that answer.
func (e *Engine) metadataInScope(ctx context.Context, all []frame.Metadata) ([]frame.Metadata, error) {
	if len(all) == 0 {
		return nil, nil
	}
	q := (&queryable{engine: e}).labelQuerier(earliest, latest)
	defer func() { _ = q.Close() }() // It has selected no series.
	ctx = coverage.Begin(ctx, coverage.PartialQuery)
	names, _, err := q.LabelValues(ctx, model.MetricNameLabel, nil)
	if err != nil {
		return nil, err
	}
	has := func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	}
	var own []frame.Metadata
	for _, m := range all {
		if has(m.Metric) || slices.ContainsFunc(suffixes[model.MetricType(m.Type)], func(s string) bool { return has(m.Metric + s) }) {
			own = append(own, m)
		}
	}
	return own, nil
}

// errScoped is the error of the methods that return all series.
var errScoped = badData("a user with a scope may not read whole shards")

// briefTexts replace the texts of errors that a user with a scope may not see.
var briefTexts = [...]string{
	Internal:    "internal error while reading series",
	BadData:     "a node has rejected the request",
	Execution:   "a node could not evaluate its part of the request",
	Timeout:     "the request timed out",
	Canceled:    "the request was canceled",
	TooMany:     "the nodes that have the series are overloaded",
	Unavailable: "some of the nodes that have the series are unavailable",
}

var errorID = regexp.MustCompile(`\(err-barograph-(query|regions)-[a-z-]+\)`)

// Concealer is an error that knows which part of it a user with a scope may see.
type Concealer interface {
	error
	// Concealed returns the error without the names of nodes, addresses and files.
	Concealed() error
}

// Conceal returns an error as the context's user may see it. Errors of the storage and of other nodes name nodes, addresses
// and files, so a user with a scope only gets their kind and their ID. Errors in the query itself, and limits of this node,
// keep their text. KindOf and Passes treat the result like err.
func Conceal(ctx context.Context, err error) error {
	if err == nil || scope.Of(ctx) == nil {
		return err
	}
	kind := KindOf(err)
	if errors.Is(err, panics.Err) {
		return &Error{Kind: kind, Err: panics.Err}
	}
	if limit, ok := errors.AsType[*LimitError](err); ok {
		return &Error{Kind: kind, Err: limit}
	}
	if ended, ok := errors.AsType[*EndedError](err); ok {
		return &Error{Kind: kind, Err: ended}
	}
	if c, ok := errors.AsType[Concealer](err); ok {
		return &Error{Kind: kind, Err: c.Concealed()}
	}
	_, remote := errors.AsType[*leaf.Failure](err)
	if (kind == BadData || kind == Execution) && !remote && !fanout.NamesNodes(err) {
		return err
	}
	text := briefTexts[kind]
	if id := errorID.FindString(err.Error()); id != "" {
		text += " " + id
	}
	return &Error{Kind: kind, Err: errors.New(text)}
}
