package ingest

import (
	"bytes"
	"context"
	"net/url"
	"slices"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// ExtraLabels are the labels that the parameter extra_label sets on all series of a request. The zero value sets none.
type ExtraLabels struct {
	pairs []series.Pair
	key   Key
}

var extraHasher = NewHasher()

// ParseExtraLabels parses the values of extra_label. limit is the number of labels that a series may have, if it is positive.
func ParseExtraLabels(params []string, limit int) (ExtraLabels, error) {
	var e ExtraLabels
	if len(params) == 0 {
		return e, nil
	}
	if limit > 0 && len(params) > limit {
		return e, Errorf(TooManyLabels, "%d extra_label parameters, the limit is %d", len(params), limit)
	}

	var all []byte
	for _, param := range params {
		name, value, err := scope.SplitExtraLabel(param)
		if err != nil {
			return e, Errorf(BadParameter, "%s", err)
		}
		if e.sets([]byte(name)) {
			return e, Errorf(BadParameter, "extra_label %q is given twice", Clip(name))
		}
		e.pairs = append(e.pairs, series.Pair{Name: []byte(name), Value: []byte(value)})
		all = series.AppendPair(all, name, value)
	}
	e.key = extraHasher.Sum(all)
	return e, nil
}

// ExtraLabelsOf is ParseExtraLabels for the URL of a request.
func ExtraLabelsOf(u *url.URL, limit int) (ExtraLabels, error) {
	if u.RawQuery == "" {
		return ExtraLabels{}, nil
	}
	return ParseExtraLabels(u.Query()[scope.ExtraLabel], limit)
}

// Key identifies the labels within this process. It is zero if there are none.
func (e ExtraLabels) Key() Key { return e.key }

func (e ExtraLabels) sets(name []byte) bool {
	return slices.ContainsFunc(e.pairs, func(p series.Pair) bool { return bytes.Equal(p.Name, name) })
}

// Set adds the labels to those of a series, which are pairs[start:], and removes those that they replace.
func (e ExtraLabels) Set(pairs []series.Pair, start int) []series.Pair {
	if len(e.pairs) == 0 {
		return pairs
	}
	own := slices.DeleteFunc(pairs[start:], func(p series.Pair) bool { return e.sets(p.Name) })
	return append(pairs[:start+len(own)], e.pairs...)
}

// Append appends a batch with the labels set on its series. Afterwards, the batch has its own labels and keys again.
func (e ExtraLabels) Append(ctx context.Context, to Appender, b *Batch) (Result, error) {
	if len(e.pairs) > 0 {
		own := b.Source
		b.Source = labelled{own, e}
		toggleSalt(b.Runs, e.key)
		defer func() {
			b.Source = own
			toggleSalt(b.Runs, e.key)
		}()
	}
	return to.Append(ctx, b)
}

type labelled struct {
	own   Labeler
	extra ExtraLabels
}

// AppendPairs implements Labeler.
func (l labelled) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	pairs, err := l.own.AppendPairs(dst, run)
	if err != nil {
		return pairs, err
	}
	return l.extra.Set(pairs, len(dst)), nil
}
