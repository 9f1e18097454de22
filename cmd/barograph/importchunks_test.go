package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/ingest/bulk"
)

// Old samples of a text are sent only as chunks, unless the node would treat those differently. The result is the same.
func TestImportOldText(t *testing.T) {
	const days = 20
	var text strings.Builder
	text.WriteString("# TYPE took histogram\n# HELP took How long it took.\n")
	for day := days; day > 0; day-- {
		fmt.Fprintf(&text, "took_bucket{le=\"1\"} %d %d\n", day, daysAgo(day).Unix())
	}
	text.WriteString("took_bucket{le=\"1\" 1 1\n# EOF\n")

	dir := t.TempDir()
	path, config := filepath.Join(dir, "samples.gz"), filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(path, []byte(zipped(t, text.String())), 0o600))

	for settings, asChunks := range map[string]bool{
		"global: {}": true,
		fmt.Sprintf("remote_write: [{url: 'http://%s/write'}]", loopback.Address()): false,
		"receive_relabel_configs: [{action: labeldrop, regex: unwanted}]":           false,
	} {
		require.NoError(t, os.WriteFile(config, []byte(settings), 0o600))
		p := serving(t, t.TempDir(), "--storage.retention=1y", "--config.file="+config)
		var gotChunks atomic.Bool
		node := watchedBy(t, p, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodPost && r.URL.Path == bulk.Path && r.Header.Get("Barograph-Received") == "" {
				gotChunks.Store(true)
			}
			return false
		})

		code, out, errOut := do("import", "--url="+node, "--label=site=east", path)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, fmt.Sprint("line ", days+3, ":"))
		require.Contains(t, out, fmt.Sprint("stored ", days, " samples of ", days+4, " lines"))
		require.Equal(t, asChunks, gotChunks.Load(), settings)
		require.Equal(t, []string{fmt.Sprint(days * (days + 1) / 2)}, p.valuesAt(`sum_over_time(took_bucket{le="1.0",site="east"}[30d])`, time.Now()))
		require.Contains(t, p.get("/api/v1/metadata?metric=took"), "How long it took.")
	}
}

func TestImportOfATruncatedOldTextFails(t *testing.T) {
	var text strings.Builder
	for i := range 100_000 {
		fmt.Fprintf(&text, "old %d %d\n", i, daysAgo(5).UnixMilli()+int64(i))
	}
	path, compressed := filepath.Join(t.TempDir(), "samples.gz"), zipped(t, text.String())
	require.NoError(t, os.WriteFile(path, []byte(compressed[:len(compressed)-100]), 0o600))

	code, _, errOut := do("import", "--url="+serving(t, t.TempDir()).url, path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "unexpected EOF")
}
