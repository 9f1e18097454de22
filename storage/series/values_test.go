//go:build !race

package series

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestParseValues(t *testing.T) {
	for v, want := range map[string][]string{
		`(a\.b|c\.d)`:                    {"a.b", "c.d"},
		`a|b|a`:                          {"a", "b"},
		`^(a|b)$`:                        {"a", "b"},
		`^(?:a|b)$`:                      {"a", "b"},
		`web-(1|2)[.]example`:            {"web-1.example", "web-2.example"},
		`(?:a|b(c|d)e)f`:                 {"af", "bcef", "bdef"},
		`a||b`:                           {"", "a", "b"},
		`()`:                             {""},
		`x[|(]y`:                         {"x(y", "x|y"},
		`\\|\||\(`:                       {`(`, `\`, `|`},
		`é\-1|}]`:                        {"}]", "é-1"},
		`(?i:10\.0\.0\.1|10\.0\.0\.2):9`: {"10.0.0.1:9", "10.0.0.2:9"},
		// These expressions are no lists of values, or are invalid.
		`a.b|c`: nil, `a+|b`: nil, `(a|b)*`: nil, `(a|b){2}`: nil, `[^a]|b`: nil, `[a-c]`: nil, `\d|a`: nil, `a\`: nil,
		`(a|b`: nil, `a)|b`: nil, `^a|b$`: nil, `^(a)|(b)$`: nil, `(?s:a)`: nil, `(?P<n>a)`: nil, `x(?i:a)`: nil, `[]a]`: nil,
		`[]`: nil, `(?i:é)`: nil, "\xff|a": nil, `\Qa\E`: nil, `[a]*`: nil, `a{`: nil, `a|*`: nil, `\_|[\d]`: nil,
		strings.Repeat("(", 100) + strings.Repeat(")", 100):                      nil,
		strings.Repeat("[abcdefghijkl]", 10):                                     nil,
		"(" + strings.Repeat("a|", 1000) + "b)(b|c|d|e|f|g|h)":                   nil,
		"(" + strings.Repeat("|", 100_000) + ")" + strings.Repeat("()", 100_000): nil,
	} {
		vs, ok := parseValues(v)
		require.Equal(t, want != nil, ok, v)
		if ok {
			require.Equal(t, want, vs.exact, v)
			require.Empty(t, vs.folded, v)
		}
	}
	vs, ok := parseValues(`(?i)(Web-1|DB-2)\.X|3`)
	require.True(t, ok)
	require.Equal(t, []string{"db-2.x", "web-1.x"}, vs.folded)
	require.Equal(t, []string{"3"}, vs.exact)
}

// randomList returns a regular expression that mostly is a list of values.
func randomList(r *rand.Rand, n int) string {
	words := []string{
		"a", "web", "db-", "K8s", "s", "", "10.0.0.1", "host.example.org:9100", "é", "(x)", "a|b", "[z]", `back\slash`,
		"x{2}", "$", "^", "1", "2", "_", "-", "\n", " ", "*", "}", "]",
	}
	word := func() string {
		w := words[r.IntN(len(words))] + words[r.IntN(len(words))]
		switch r.IntN(20) {
		case 0:
			return w // Its special characters keep their meaning.
		case 1:
			return "[" + regexp.QuoteMeta(w) + "]"
		case 2:
			return "[.]" + regexp.QuoteMeta(w)
		}
		return regexp.QuoteMeta(w)
	}
	var list func(n, depth int) string
	list = func(n, depth int) string {
		parts := make([]string, n)
		for i := range parts {
			parts[i] = word()
			if depth > 0 && r.IntN(8) == 0 {
				parts[i] += list(1+r.IntN(4), depth-1) + word()
			}
		}
		all := strings.Join(parts, "|")
		switch r.IntN(12) {
		case 0:
			return "(?i:" + all + ")"
		case 1:
			return "(?:" + all + ")"
		case 2:
			return "((?i)" + all + ")"
		case 3:
			return "^(" + all + ")$"
		}
		return "(" + all + ")"
	}
	all := list(n, 2)
	if r.IntN(4) == 0 {
		all = strings.TrimSuffix(strings.TrimPrefix(all, "("), ")")
	}
	return all
}

// variants returns values that are in a list, or differ a little from one.
func variants(r *rand.Rand, vs *Values) []string {
	out := []string{"", "a", "A", "\u212a8s", "ſ", "é", "É", "ａ", "web.", "none"}
	for _, list := range [][]string{vs.exact, vs.folded} {
		for range min(len(list), 8) {
			v := list[r.IntN(len(list))]
			out = append(out, v, strings.ToUpper(v), strings.ToLower(v), v+"x", v+"\n", strings.TrimSuffix(v, "a"),
				strings.ReplaceAll(v, "k", "\u212a"), strings.ReplaceAll(v, "s", "ſ"), strings.ReplaceAll(v, "a", "ａ"), strings.ReplaceAll(v, ".", "x"))
		}
	}
	return out
}

func requireSame(t testing.TB, r *rand.Rand, v string) bool {
	vs, ok := parseValues(v)
	if !ok {
		return false
	}
	want, err := labels.NewFastRegexMatcher(v)
	require.NoError(t, err, "%q", v)
	for _, typ := range []labels.MatchType{labels.MatchRegexp, labels.MatchNotRegexp} {
		m, err := vs.Matcher(typ, "x")
		require.NoError(t, err)
		require.Equal(t, v, m.GetRegexString())
		for _, s := range variants(r, vs) {
			require.Equal(t, want.MatchString(s) == (typ == labels.MatchRegexp), m.Matches(s), "%q %s %q", s, typ, v)
		}
		for _, s := range m.SetMatches() {
			require.True(t, want.MatchString(s), "%q =~ %q", s, v)
		}
	}
	return true
}

// Looked-up values give the same result as Prometheus' matcher.
func TestValuesAreThoseOfPrometheus(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	lists := 0
	for i := range 5000 {
		n := 1 + r.IntN(12)
		if i%50 == 0 {
			n = 250 + r.IntN(300) // Prometheus handles more than 256 values differently.
		}
		if requireSame(t, r, randomList(r, n)) {
			lists++
		}
	}
	require.Greater(t, lists, 500)
}

func FuzzValues(f *testing.F) {
	for _, s := range []string{`(a\.b|c\.d)`, `^(a|b)$`, `(?i)a[b]|c`, `x(|y)z`, `a(?i)b|c`, `(?i:k|s)`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, v string) { requireSame(t, rand.New(rand.NewPCG(1, 0)), v) })
}

// This fails if a new version of Prometheus' module has other matchers: with it, NewMatcher would compile lists as
// regular expressions.
func TestPrometheusIsKnown(t *testing.T) {
	require.True(t, prometheusKnown)
}

func TestNewMatcher(t *testing.T) {
	hosts := make([]string, 10_000)
	for i := range hosts {
		hosts[i] = fmt.Sprintf(`host-%05d\.example\.org:9100`, i)
	}
	m, err := NewMatcher(labels.MatchRegexp, "instance", "("+strings.Join(hosts, "|")+")")
	require.NoError(t, err)
	require.Len(t, m.SetMatches(), 10_000)
	require.True(t, m.Matches("host-09999.example.org:9100"))
	require.False(t, m.Matches("host-09999xexample.org:9100"))
	_, err = NewMatcher(labels.MatchRegexp, "x", "("+strings.Join(hosts, "|"))
	require.ErrorContains(t, err, "missing closing )")
	m, err = NewMatcher(labels.MatchEqual, "x", "("+strings.Join(hosts, "|"))
	require.NoError(t, err)
	require.False(t, m.Matches(""))
}

func BenchmarkNewMatcher(b *testing.B) {
	for _, n := range []int{1000, 10_000, 100_000} {
		hosts := make([]string, n)
		for i := range hosts {
			hosts[i] = fmt.Sprintf(`host-%05d\.example\.org:9100`, i)
		}
		v := "(" + strings.Join(hosts, "|") + ")"
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := NewMatcher(labels.MatchRegexp, "x", v); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
