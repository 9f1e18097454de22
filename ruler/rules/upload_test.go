package rules_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

// budget is an account of some bytes, which rejects the expression "expensive".
type budget int64

func (b *budget) Take(n int64) error {
	if *b -= budget(n); *b < 0 {
		return errors.New("no memory")
	}
	return nil
}

func (b *budget) CheckExpr(expr string) error {
	if expr == "expensive" {
		return errors.New("over a limit")
	}
	return nil
}

func TestLimitsOfUploadedGroups(t *testing.T) {
	const rule = "- {record: a, expr: a}\n"
	long := strings.Repeat("x", 60_000)
	var usual strings.Builder
	for i := range 500 {
		fmt.Fprintf(&usual, "- alert: A%d\n  expr: up == 0\n  labels: *common\n  annotations:\n    summary: '{{ $labels.job }} is down.'\n", i)
	}
	for _, c := range []struct{ text, want string }{
		{"name: g\nlabels: &common {team: a}\nrules:\n" + usual.String(), ""},
		{"name: g\nrules:\n" + rule + "- {record: b, expr: expensive}", `group "g", rule 2: over a limit`},
		{"[" + strings.Repeat("a,", 100_000) + "]", "no memory"},
		{"name: g\nlabels: {a: " + long + "}\nrules:\n" + strings.Repeat(rule, 500), "no memory"},
		{"name: &a " + long + "\nrules: [" + strings.Repeat("*a,", 20) + "]", "with its aliases replaced"},
		{"name: g\nrules: &a [*a]", `the anchor "a" contains itself`},
		{"name: g\nlabels: {a: 1,\n a: 2, a: 3}", `3: key "a" is given twice, first in line 2`},
		{"name: g\nlabels: {" + strings.Repeat("a,", 1001) + "}", "a mapping has 1001 keys"},
		{"name: " + long + "\nrules:\n" + strings.Repeat("- {}\n", 1000), "rule 100,"},
	} {
		_, err := rules.Single([]byte(c.text), rules.Options{MaxBytes: 1 << 20, Account: new(budget(16 << 20))})
		if c.want == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, c.want)
		require.Less(t, len(err.Error()), 100_000)
	}
}
