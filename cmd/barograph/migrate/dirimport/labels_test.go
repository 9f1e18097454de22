//go:build !race

package dirimport

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestSpellsBoundsAsTheServerDoes(t *testing.T) {
	server := map[string][]string{
		`le{__name__="otlp"}`:             {"0.5", "1", "1000000", "+Inf"},
		`le{__name__="scraped"}`:          {"0.5", "1.0", "1e+06"},
		`le{__name__="fractions"}`:        {"0.5", "+Inf", "other"},
		`le{__name__="both"}`:             {"1", "1.0"},
		`le{__name__="both",job="a"}`:     {"1"},
		`le{__name__="both",job="b"}`:     {"1.0"},
		`le{__name__="both",job="c"}`:     {"1", "1.0"},
		`quantile{__name__="a\"summary"}`: {"0", "1"},
	}
	lookups := map[string]int{}
	s := speller{known: map[boundKey]spellings{}, lookup: func(_ context.Context, name, selector string) ([]string, error) {
		lookups[name+selector]++
		return server[name+selector], nil
	}}
	for _, c := range []struct{ metric, job, label, stored, want string }{
		{"new", "", "le", "1", "1.0"},
		{"new", "", "le", "+Inf", "+Inf"},
		{"new", "", "le", "high", "high"},
		{"new", "", "quantile", "0", "0.0"},
		{"otlp", "", "le", "1", "1"},
		{"otlp", "", "le", "1.0", "1"},
		{"otlp", "", "le", "1e+06", "1000000"},
		{"otlp", "", "le", "7", "7"},
		{"otlp", "", "le", "7.0", "7"},
		{"scraped", "", "le", "1", "1.0"},
		{"scraped", "", "le", "7", "7.0"},
		{"fractions", "", "le", "1", "1.0"},
		{"both", "a", "le", "1.0", "1"},
		{"both", "b", "le", "1", "1.0"},
		{"both", "c", "le", "1", "1"},
		{"both", "c", "le", "1.0", "1.0"},
		{`a"summary`, "", "quantile", "1.0", "1"},
	} {
		got, err := s.respell(t.Context(), labels.FromStrings("__name__", c.metric, "job", c.job, c.label, c.stored))
		require.NoError(t, err)
		require.Equal(t, c.want, got.Get(c.label), "%+v", c)
	}
	for what, n := range lookups {
		require.Equal(t, 1, n, what)
	}
}

// Credentials that only allow writes cost a warning. Any other failure stops the import, rather than split its series.
func TestFailedLookupOfBounds(t *testing.T) {
	var (
		failure  error = RefusedError{errors.New("403")}
		warnings int
	)
	s := speller{
		known: map[boundKey]spellings{}, refused: func(error) { warnings++ },
		lookup: func(context.Context, string, string) ([]string, error) { return nil, failure },
	}
	for _, metric := range []string{"a", "b"} {
		got, err := s.respell(t.Context(), labels.FromStrings("__name__", metric, "le", "1"))
		require.NoError(t, err)
		require.Equal(t, "1.0", got.Get("le"))
	}
	require.Equal(t, 1, warnings)
	failure = io.ErrUnexpectedEOF
	_, err := s.respell(t.Context(), labels.FromStrings("__name__", "c", "le", "1"))
	require.ErrorIs(t, err, failure)
}

func TestKeepBounds(t *testing.T) {
	dir, s := t.TempDir(), steady{labels: named("h_bucket", "le", "1"), from: march(1), until: march(1) + hour}
	writeBlock(t, dir, s)
	f := newFakeServer(t)
	f.bounds = map[string][]string{`{__name__="h_bucket"}`: {"1.0"}}
	require.NoError(t, f.run(Options{KeepBounds: true}, dir))
	require.Equal(t, samplesOf(s), f.received())
}
