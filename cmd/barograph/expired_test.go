package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Neither an import nor a backfill reports samples as stored that a retention rule has already expired.
func TestExpiredSamplesAreReported(t *testing.T) {
	const admin, member = "admin-0123456789abcdef0123456789abcdef", "member-0123456789abcdef0123456789abcdef"
	asAdmin, asMember := "--token-file="+fileWith(t, admin), "--token-file="+fileWith(t, member)
	p := servingWithoutOwnMetrics(t, fmt.Sprintf(`  retention: {rules: [{match: '{env="dev"}', keep: 2d}, {match: '{team="pay"}', keep: 2d}]}
  access:
    users:
    - {name: admin, token_file: %q, roles: [admin]}
    - {name: member, token_file: %q, roles: [read, write], scope: {labels: {team: pay}}}
receive_relabel_configs: [{source_labels: [stage], regex: (.+), target_label: env}]`, fileWith(t, admin), fileWith(t, member)),
		"--web.enable-admin-api")
	url := "--url=" + p.url

	var pending []string
	require.Eventually(t, func() bool {
		_, out, _ := do("retention", "status", url, asAdmin)
		pending = regexp.MustCompile(`ID (\w+)`).FindStringSubmatch(out)
		return pending != nil
	}, patience, 10*time.Millisecond)
	code, _, errOut := do("retention", "confirm", url, asAdmin, pending[1])
	require.Zero(t, code, errOut)

	old := time.Now().AddDate(0, 0, -5)
	probe := fileWith(t, fmt.Sprintf("probe{env=\"dev\"} 1 %d\n", old.UnixMilli()))
	require.Eventually(t, func() bool {
		_, _, errOut := do("import", url, asAdmin, probe)
		return strings.Contains(errOut, "err-barograph-expired")
	}, patience, 10*time.Millisecond, "the storage applies the rules after they are confirmed")

	t.Run("import", func(t *testing.T) {
		text := fileWith(t, fmt.Sprintf("a{stage=\"dev\"} 1 %[1]d\nb{env=\"dev\",stage=\"prod\"} 1 %[1]d\nc{env=\"dev\"} 1 %[2]d\n", old.UnixMilli(), time.Now().UnixMilli()))
		code, out, errOut := do("import", url, asAdmin, text)
		require.Equal(t, 1, code)
		require.Contains(t, out, "stored 2 samples")
		require.Regexp(t, `err-barograph-expired.*line 1: before .*a\{stage`, errOut)

		code, out, _ = do("import", url, asMember, text)
		require.Equal(t, 1, code)
		require.Contains(t, out, "stored 1 sample ")
	})

	t.Run("import from a server", func(t *testing.T) {
		source := servingWithoutOwnMetrics(t, "")
		source.mustImport(probe)

		code, _, errOut := do("import", url, asAdmin, "--match=probe", source.url)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, "err-barograph-expired")
		require.NotContains(t, errOut, "the source has returned no samples")
	})

	t.Run("backfill", func(t *testing.T) {
		backfill := func(user, rules string) (int, string, string) {
			return do("rules", "backfill", url, user, fmt.Sprint("--start=", old.Unix()), fmt.Sprint("--end=", old.Unix()+3600),
				fileWith(t, "groups: [{name: g, interval: 1m, rules: [{record: short, expr: vector(1), labels: {env: dev}}, "+rules+"]}]"))
		}
		code, out, errOut := backfill(asAdmin, "{record: long, expr: vector(1)}")
		require.Equal(t, 1, code)
		require.Regexp(t, "wrote 60 samples.*\nskipped 60 samples", out)
		require.Contains(t, errOut, "err-barograph-expired")

		code, out, errOut = backfill(asMember, "{record: zero, expr: short or vector(0)}")
		require.Equal(t, 1, code)
		require.Regexp(t, "wrote 0 samples.*\nskipped 60 samples", out)
		require.Contains(t, errOut, "rule zero, which reads them, would record wrong values")
	})
}
