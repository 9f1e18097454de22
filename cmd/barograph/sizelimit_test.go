package main

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestCommandsCheckTheSizeLimit(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	commandsCheckTheSizeLimit(t, oneNode)
}

func commandsCheckTheSizeLimit(t *testing.T, deploy deployment) {
	const days, perDay = 10, 5000
	var text strings.Builder
	for day := range days {
		for i := range perDay { // Square roots take about eight bytes each.
			fmt.Fprintf(&text, "roots %v %d\n", math.Sqrt(float64(i)), daysAgo(3+day).Add(time.Duration(i)*time.Second).UnixMilli())
		}
	}
	file, backups := fileWith(t, text.String()), t.TempDir()

	from := serving(t, t.TempDir(), "--web.enable-admin-api", "--storage.retention-size=1GB",
		"--config.file="+fileWith(t, fmt.Sprintf("barograph: {backup: {url: '%s'}}", backups)))
	from.mustImport(file)
	code, _, errOut := do("backup", "now", "--url="+from.url)
	require.Zero(t, code, errOut)

	for name, args := range map[string][]string{
		"text":    {"import", file},
		"server":  {"import", "--match=roots", from.url},
		"restore": {"restore", "--from=" + backups},
	} {
		small := deploy(t, "--storage.retention-size=150KB")
		code, _, errOut := do(append(args, "--url="+small.url)...)
		require.Equal(t, 1, code, name)
		require.Contains(t, errOut, "size limit has no room for samples from "+daysAgo(2+days).Format(time.DateOnly), name)

		// Recent samples still fit.
		small.mustImport(pricesFrom(t, "recent", time.Now().Add(-time.Hour), 5))
	}
}
