package wire

import (
	"encoding/binary"
	"errors"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// appendDeletion appends the span, and of each matcher the type, name and value.
func appendDeletion(dst []byte, x feed.Deletion) []byte {
	dst = binary.AppendUvarint(appendSpan(dst, x.Span), uint64(len(x.Matchers)))
	for _, m := range x.Matchers {
		dst = fields.AppendText(fields.AppendText(append(dst, byte(m.Type)), m.Name), m.Value)
	}
	return dst
}

func decodeDeletion(b []byte, limits series.RegexLimits) (*feed.Deletion, error) {
	d := decoder{fields.Of(b, errMalformed)}
	x := &feed.Deletion{Span: d.span()}
	budget := series.RegexBudget{Limits: limits}
	for range d.Count(3) {
		kind, name, value := d.Byte(), string(d.Text()), string(d.Text())
		if d.Err() != nil {
			break
		}
		m, err := budget.Matcher(labels.MatchType(kind), name, value)
		if err != nil {
			return nil, errors.Join(errMalformed, err)
		}
		x.Matchers = append(x.Matchers, m)
	}
	if len(x.Matchers) == 0 {
		d.Failf("a deletion without matchers")
	}
	return x, d.End()
}
