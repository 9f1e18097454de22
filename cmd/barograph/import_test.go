package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// zipped returns text compressed with gzip.
func zipped(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return b.String()
}

// The format of a file is detected by its content, whatever its name, also if it comes through a pipe.
func TestImportByContent(t *testing.T) {
	p := serving(t, t.TempDir(), "--storage.retention=100y")
	at := time.Now().Add(-time.Minute).Truncate(time.Second)
	dir := t.TempDir()
	for i, c := range []struct{ name, text string }{
		{"dump.txt", "%s 5 %d\n# EOF\n"},
		{"dump.prom.GZ", "%s 5 %d\n# EOF\n"},
		{"DUMP.OM", "%s 5 %d\n# EOF\n"},
		{"notepad.txt", "\ufeff%s 5 %d000\r\nother 1\r\n"},
		{"plain.gz", "%s 5 %d000\n"}, // A browser may have unpacked it.
	} {
		metric := fmt.Sprint("imported_", i)
		text := fmt.Sprintf(c.text, metric, at.Unix())
		if c.name == "dump.prom.GZ" {
			text = zipped(t, text)
		}
		path := filepath.Join(dir, c.name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		code, _, errOut := do("import", "--url="+p.url, path)
		require.Equal(t, 0, code, "%s: %s", c.name, errOut)
		require.Equal(t, map[int64]string{at.UnixMilli(): "5"}, p.seriesOf(t, metric, time.Now(), "1h"), c.name)

		for _, name := range []string{"-", "/dev/stdin"} {
			cmd := exec.Command(binary(t), "import", "--url="+p.url, name)
			cmd.Stdin = bytes.NewBufferString(text) // a pipe
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s: %s", name, out)
			require.Contains(t, string(out), "stored ")
		}
	}
	f, err := os.Open(filepath.Join(dir, "dump.txt"))
	require.NoError(t, err)
	defer f.Close()
	cmd := exec.Command(binary(t), "import", "--url="+p.url, "-")
	cmd.Stdin = f
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "stored 1 sample of 2 lines")

	path := filepath.Join(dir, "seconds.prom")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "s 5 %d\n", at.Unix()), 0o600))
	code, _, errOut := do("import", "--url="+p.url, path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "line 1: the timestamp is in seconds, and the text format has milliseconds")
	code, _, errOut = do("import", "--url="+p.url, "")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "the file name is empty")
}

func TestImportRemindsOfTheOtherActiveSite(t *testing.T) {
	dir := t.TempDir()
	config, samples := filepath.Join(dir, "barograph.yml"), filepath.Join(dir, "samples.prom")
	follow := fmt.Sprintf("barograph: {follow: {mode: active, urls: ['http://%s']}}", loopback.Address())
	require.NoError(t, os.WriteFile(config, []byte(follow), 0o600))
	require.NoError(t, os.WriteFile(samples, []byte("imported 1\n"), 0o600))
	p := serving(t, t.TempDir(), "--config.file="+config)

	code, _, stderr := do("import", "--url="+p.url, samples)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "run the same command with the --url of the other site")
}
