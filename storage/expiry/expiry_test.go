package expiry

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// parse reads rules such as `{a="1"} 7; {b="2"} 30`.
func parse(t *testing.T, text string) (rules Rules) {
	for one := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' }) {
		var selector string
		var days int
		_, err := fmt.Sscan(one, &selector, &days)
		require.NoError(t, err)
		ms, err := parser.NewParser(parser.Options{}).ParseMetricSelector(selector)
		require.NoError(t, err)
		rules = append(rules, Rule{ms, days})
	}
	return rules
}

const general = 365 * Day

func TestShorten(t *testing.T) {
	const slo, dev, all = `{__name__=~"slo:.*"}`, `{env="dev"}`, `{__name__=~".+"}`
	usual := slo + " 365;" + dev + " 7;" + all + " 90"
	for name, tc := range map[string]struct {
		before, after string
		shortens      bool
	}{
		"the same":                    {usual, usual, false},
		"a first rule":                {"", dev + " 7", true},
		"a rule that changes nothing": {"", slo + " 365", false},
		"no rules any more":           {usual, "", false},
		"a longer rule":               {usual, slo + " 365;" + dev + " 14;" + all + " 90", false},
		"a longer last rule":          {usual, slo + " 365;" + dev + " 7;" + all + " 180", false},
		"a shorter rule":              {usual, slo + " 365;" + dev + " 6;" + all + " 90", true},
		"a long rule is removed":      {usual, dev + " 7;" + all + " 90", true},
		"a short rule is removed":     {usual, slo + " 365;" + all + " 90", false},
		"the last rule is cut off":    {usual, slo + " 365;" + dev + " 7", false},
		"overlapping rules swap":      {usual, dev + " 7;" + slo + " 365;" + all + " 90", true},
		"disjoint rules swap":         {dev + ` 7;{env="prod"} 30`, `{env="prod"} 30;` + dev + " 7", false},
		"an exception is added":       {usual, `{job="billing"} 365;` + usual, false},
		"a rule becomes narrower":     {`{env=~"dev|test"} 7`, dev + " 7", false},
		"a rule becomes wider":        {dev + " 7", `{env=~"dev|test"} 7`, true},
		"a rule that never applies":   {all + " 90", all + " 90;" + dev + " 7", false},
	} {
		require.Equal(t, tc.shortens, parse(t, tc.after).Shorten(parse(t, tc.before), general), name)
	}
}

func TestShortenMissesNoSeries(t *testing.T) {
	rng := rand.New(rand.NewPCG(54, 0))
	matchers := []string{`a="1"`, `a="2"`, `a=""`, `a!="1"`, `a=~"1|2"`, `a=~".+"`, `a!~"2|3"`, `b="1"`, `b!=""`, `b=~".*"`, `__name__=~".+"`, `__name__="m"`}
	random := func() string {
		var rules []string
		for range rng.IntN(4) {
			selector := matchers[rng.IntN(len(matchers))] + strings.Repeat(","+matchers[rng.IntN(len(matchers))], rng.IntN(2))
			rules = append(rules, fmt.Sprintf("{%s} %d", selector, []int{1, 7, 365}[rng.IntN(3)]))
		}
		return strings.Join(rules, ";")
	}
	keep := func(rules Rules, ls series.Labels) time.Duration {
		if i := rules.First(ls); i >= 0 {
			return rules[i].Keep()
		}
		return general
	}
	harmless := 0
	for range 5000 {
		a, b := random(), random()
		before, after := parse(t, a), parse(t, b)
		if after.Shorten(before, general) {
			continue
		}
		harmless++
		for i := range 32 {
			values := []string{"", "1", "2", "3"}
			ls := series.FromStrings("__name__", []string{"m", "n"}[i%2], "a", values[i/2%4], "b", values[i/8])
			require.GreaterOrEqual(t, keep(after, ls), keep(before, ls), "%s: from %s to %s", ls, a, b)
		}
	}
	require.Greater(t, harmless, 1000)
}

func TestPolicyInJSON(t *testing.T) {
	const text = `{"origin":"o","number":3,"rules":[{"matchers":[{"type":2,"name":"env","value":"d.*"}],"days":7}],"today":864000000}`
	var p Policy
	require.NoError(t, json.Unmarshal([]byte(text), &p))
	require.Equal(t, 3*Day.Milliseconds(), p.Cutoff(series.FromStrings("env", "dev")))
	require.EqualValues(t, Never, p.Cutoff(series.FromStrings("env", "prod")))
	again, err := json.Marshal(p)
	require.NoError(t, err)
	require.JSONEq(t, text, string(again))
	for old, wrong := range map[string]string{`"type":2`: `"type":9`, `"days":7`: `"days":0`, `d.*`: `(`, `{"type":2,"name":"env","value":"d.*"}`: ``} {
		require.Error(t, json.Unmarshal([]byte(strings.Replace(text, old, wrong, 1)), &p), wrong)
	}
}

func TestLimits(t *testing.T) {
	require.NoError(t, parse(t, strings.Repeat(`{namespace=~"team-a-.*",env!="prod"} 7;`, MaxRules)).Validate())
	require.ErrorContains(t, parse(t, strings.Repeat(`{a="b"} 7;`, MaxRules+1)).Validate(), "257 rules")
	require.ErrorContains(t, parse(t, `{a="`+strings.Repeat("x", MaxBytes)+`"} 7`).Validate(), "bytes")
	require.ErrorContains(t, parse(t, strings.Repeat(`{a=~"[a-z]{1000}"} 7;`, 21)).Validate(), "instructions")
}
