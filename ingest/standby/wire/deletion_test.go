package wire

import (
	"bytes"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

func TestDeletionOnTheWire(t *testing.T) {
	d := feed.Deletion{Mint: -5, Maxt: 1 << 60, Matchers: []*labels.Matcher{
		labels.MustNewMatcher(labels.MatchEqual, "job", "a\x00é"), labels.MustNewMatcher(labels.MatchNotRegexp, "i", "1|2"),
	}}
	var answer bytes.Buffer
	w := NewWriter(&answer, func() error { return nil }, "shanghai")
	require.NoError(t, w.Deleted(d))
	r, _, err := NewReader(&answer)
	require.NoError(t, err)
	e, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, d.Span, e.Deleted.Span)
	require.Len(t, e.Deleted.Matchers, 2)
	for i, m := range d.Matchers {
		require.Equal(t, m.String(), e.Deleted.Matchers[i].String())
	}
	text := appendDeletion(nil, d)
	for n := range text {
		_, err := decodeDeletion(text[:n], series.RegexLimits{})
		require.ErrorIs(t, err, errMalformed)
	}
	bad := feed.Deletion{Span: d.Span}
	_, err = decodeDeletion(appendDeletion(nil, bad), series.RegexLimits{})
	require.ErrorContains(t, err, "without matchers")

	large := feed.Deletion{Span: d.Span, Matchers: []*labels.Matcher{{Type: labels.MatchRegexp, Name: "job", Value: strings.Repeat("[a-z]{1000}", 20)}}}
	_, err = decodeDeletion(appendDeletion(nil, large), series.RegexLimits{})
	require.ErrorContains(t, err, "barograph.query.max_regex_size")
	_, err = decodeDeletion(appendDeletion(nil, large), series.RegexLimits{Size: 100_000})
	require.NoError(t, err)
}
