package alert_test

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// No function allocates much before its template is stopped. Without limits, most of these take 200 MB or more.
func TestTemplatesAreLimitedBeforeTheyAllocate(t *testing.T) {
	testenv.NoRace(t)
	many := strings.Repeat
	long := `{{ $a := printf "%999s" "" }}{{ $b := print` + many(" $a", 500) + ` }}`
	shared := long + `{{ $m := args $b }}{{ range 9 }}{{ $m = args $m $m }}{{ end }}`
	const tooLong, tooComplex, tooDeep = "returns more than", "too complex", "nested too deeply"
	cases := map[string][2]string{
		"indexed printf":      {long + `{{ printf "` + many("%[1]s", 400) + `" $b }}`, tooLong},
		"printf":              {long + `{{ printf ""` + many(" $b", 400) + ` }}`, tooLong},
		"padded elements":     {`{{ $m := args` + many(" 1", 300) + ` }}{{ printf "%999v" (args` + many(" $m", 200) + `) }}`, tooLong},
		"replacement":         {long + `{{ reReplaceAll "" $b (slice $a 0 400) }}`, tooLong},
		"groups":              {long + `{{ reReplaceAll ".+" "` + many("$0", 400) + `" $b }}`, tooLong},
		"large match":         {`{{ match "` + many("a{1000}", 1000) + `" "a" }}`, "max_regex_size"},
		"large reReplaceAll":  {`{{ reReplaceAll "` + many("a{1000}", 1000) + `" "" "a" }}`, "max_regex_size"},
		"long expression":     {long + `{{ match $b "a" }}`, "max_regex_length"},
		"threads":             {`{{ reReplaceAll "` + many("(a?)", 2400) + `" "$1" "aaaa" }}`, tooComplex},
		"slow match":          {long + `{{ match "` + many(" {1000}", 9) + `x" $b }}`, tooComplex},
		"quadratic search":    {long + `{{ reReplaceAll " " "" $b }}`, tooComplex},
		"shared values":       {shared + `{{ $m }}`, "the arguments have more than"},
		"values in errors":    {shared + `{{ eq $m $m }}`, "the arguments have more than"},
		"nested values":       {`{{ $m := 1 }}{{ range 9000 }}{{ $m = args $m }}{{ end }}{{ $m }}`, "the arguments have more than"},
		"printed values":      {long + `{{ $m := args $b }}{{ range 400 }}{{ $m }}{{ end }}`, tooLong},
		"chain of functions":  {`{{ "\\" ` + many("| js ", 28) + `| len }}`, tooLong},
		"chain of unary ones": {long + `{{ if $b | urlQueryEscape ` + many("| urlQueryEscape ", 30) + `}}{{ end }}`, tooLong},
		"chain of methods":    {`{{ $t := toTime 1704067199 }}{{ "1" ` + many("| $t.Format ", 40) + `| len }}`, tooLong},
		"variables":           {long + many(`{{ with $c := print $b "" }}`, 400) + many("{{ end }}", 400), "in all"},
		"main template":       {many("x", 2000) + `{{ template "__alert_Down" . }}`, tooLong},
		"recursion":           {`{{ define "x" }}` + many("{{if 1}}", 20) + `{{ template "x" }}` + many("{{end}}", 20) + `{{ end }}{{ template "x" }}`, tooDeep},
		"parentheses":         {`{{ ` + many("(", 9000) + "1" + many(")", 9000) + ` }}`, tooDeep},
		"gaps of a histogram": {`{{ $value.Compact 2000000000 }}`, "can't call the method"},
	}
	for _, function := range []string{"print", "println", "html", "js", "urlquery"} {
		cases[function] = [2]string{long + `{{ ` + function + many(" $b", 400) + ` }}`, tooLong}
	}
	for name, c := range cases {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := expand(t, expander(), c[0])
		runtime.ReadMemStats(&after)
		require.Contains(t, got, "<error expanding template: ", name)
		require.Contains(t, got, c[1], name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(48<<20), name)
	}
}

// account has room for so many bytes.
type account int64

var errFull = errors.New("the account is full")

func (a *account) Take(n int64) error {
	if n > int64(*a) {
		return errFull
	}
	*a -= account(n)
	return nil
}

func (a *account) Give(n int64) { *a += account(n) }

func TestAlertsShareOneAccount(t *testing.T) {
	vector := make(promql.Vector, 200)
	for i := range vector {
		vector[i].Metric = labels.FromStrings("instance", strconv.Itoa(i))
	}
	filler := strings.Repeat("x", 10_000)
	large := labels.FromStrings("a", `{{ range 10 }}{{ printf "%999s" "" }}{{ end }}`)
	for name, c := range map[string]struct {
		rule  rules.Rule
		found int
		err   error
	}{
		"labels":            {rules.Rule{Labels: large}, 0, errFull},
		"plain labels":      {rules.Rule{Labels: labels.FromStrings("a", filler)}, 0, errFull},
		"empty labels":      {rules.Rule{Labels: labels.FromStrings("a", "{{/* "+filler+" */}}")}, 0, errFull},
		"name":              {rules.Rule{Name: filler}, 0, errFull},
		"annotations":       {rules.Rule{Annotations: large}, len(vector), errFull},
		"results of a loop": {rules.Rule{Labels: labels.FromStrings("a", `{{ range 10 }}{{ $q := query "up" }}{{ end }}`)}, 0, errFull},
		// What a template only needs while it runs is given back.
		"working memory": {rules.Rule{Labels: labels.FromStrings("a", `{{ query "up" | len }}`)}, len(vector), nil},
	} {
		const room = 1 << 20
		e, left := expander(), account(room)
		e.Query = func(context.Context, string, int64) (promql.Vector, error) { return append(vector, vector...), nil }
		memory := &alert.Memory{Account: &left}
		found, err := e.Found(t.Context(), memory, &c.rule, 1000, vector)
		require.ErrorIs(t, err, c.err, name)
		require.Len(t, found, c.found, name)
		for _, f := range found {
			require.True(t, f.Annotations.IsEmpty(), name)
			require.NotContains(t, f.Labels.Get("a"), "error", name)
		}
		require.Equal(t, c.found > 0, left < room, "%s: only alerts stay counted", name)
		memory.ShrinkTo(0)
		require.EqualValues(t, room, left, name)
	}
}
