package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/backups"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	january1 = int64(1767225600_000) // of 2026
	oneDay   = int64(86400_000)
)

// writtenBackups are two backups of a cluster, at noon and a minute later on January 2. Each has two samples of the series
// "kept" and "deleted" on each of the first two days of the year. The second backup has a deletion of "deleted".
type writtenBackups struct {
	archive   *archive.Archive
	dir       string
	objects   []archive.Object
	manifests []archive.Entry
	newest    archive.Manifest
}

func writeBackups(t *testing.T, dir, id, name string) *writtenBackups {
	t.Helper()
	store, err := bucket.Open(bucket.Config{URL: dir})
	require.NoError(t, err)
	b, ctx, noon := &writtenBackups{archive: archive.New(store, id), dir: dir}, t.Context(), january1+oneDay*3/2
	m := archive.Manifest{Name: name, Complete: true}
	for _, day := range []int64{january1, january1 + oneDay} {
		c, _ := chunk.EncodeFloats(nil, []int64{day, day + 60_000}, []float64{1, 2})
		one, other := series.FromStrings("__name__", "kept"), series.FromStrings("__name__", "deleted")
		if one.Fingerprint() > other.Fingerprint() {
			one, other = other, one
		}
		var w bundle.Writer
		for _, ls := range []series.Labels{one, other} {
			require.NoError(t, w.Add(chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{c}}))
		}
		o, err := b.archive.PutBundle(ctx, noon, day, &w)
		require.NoError(t, err)
		d, err := b.archive.PutList(ctx, noon, day, []archive.Segment{{Range: o.Range, Partitions: feed.AllPartitions(), Objects: []archive.Object{o}}})
		require.NoError(t, err)
		b.objects, m.Days = append(b.objects, o), append(m.Days, d)
	}
	cat := &catalog.Catalog{RuleGroups: []catalog.RuleGroup{{Namespace: "n", Name: "g", Definition: "name: g"}}}
	for _, at := range []int64{noon, noon + 60_000} {
		m.Time, m.CompleteAt = at, at
		m.Catalog, err = b.archive.PutCatalog(ctx, at, cat, m.Catalog)
		require.NoError(t, err)
		b.put(t, m)
		cat.Deletions = []catalog.Deletion{{
			Number: 1, At: noon + 30_000, Mint: math.MinInt64, Maxt: noon,
			Matchers: []series.KeptMatcher{{Type: labels.MatchEqual, Name: "__name__", Value: "deleted"}},
		}}
	}
	return b
}

func (b *writtenBackups) put(t *testing.T, m archive.Manifest) {
	t.Helper()
	e, _, err := b.archive.PutManifest(t.Context(), &m, nil)
	require.NoError(t, err)
	b.manifests, b.newest = append(b.manifests, e), m
}

// putIncomplete adds a backup that may lack the first minute of the year.
func (b *writtenBackups) putIncomplete(t *testing.T, completeAt int64) {
	t.Helper()
	m := b.newest
	m.Time, m.Complete, m.CompleteAt, m.Missing = m.Time+60_000, false, completeAt, []archive.Range{{Mint: january1, Maxt: january1 + 60_000}}
	b.put(t, m)
}

func (b *writtenBackups) corrupt(t *testing.T, key string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(b.dir, b.archive.Path(key)), []byte("x"), 0o600))
}

func TestBackupList(t *testing.T) {
	dir := t.TempDir()
	b := writeBackups(t, dir, "ab12", "prod\x1b[2J")
	b.putIncomplete(t, b.newest.Time)
	code, out, errOut := do("backup", "list", "--from="+dir)
	require.Zero(t, code, errOut)
	size := cli.SizeText(b.objects[0].Size + b.objects[1].Size)
	require.Equal(t, `The cluster prod\x1b[2J (ab12) has 3 backups since 2026-01-02T12:00:00.000Z.

TIME                      STATE       OLDEST SAMPLE         NEWEST SAMPLE         SAMPLES  SIZE
2026-01-02T12:00:00.000Z  complete    2026-01-01T00:00:00Z  2026-01-02T00:01:00Z  8        `+size+`
2026-01-02T12:01:00.000Z  complete    2026-01-01T00:00:00Z  2026-01-02T00:01:00Z  8        `+size+`
2026-01-02T12:02:00.000Z  incomplete  2026-01-01T00:00:00Z  2026-01-02T00:01:00Z  8        `+size+`

Deletions:
  2026-01-02T12:00:30.000Z  {__name__="deleted"}, samples until 2026-01-02T12:00:00Z
    To undo it, restore with --as-of=2026-01-02T12:00:00.000Z --match='{__name__="deleted"}'
`, out)

	for range backups.MaxListed {
		b.putIncomplete(t, 0)
	}
	_, out, _ = do("backup", "list", "--from=file://"+dir)
	require.NotContains(t, out, " complete ")
	_, out, _ = do("backup", "list", "--from=file://"+dir, "--all")
	require.Contains(t, out, " complete ")

	config := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(config, []byte("barograph: {backup: {url: '"+dir+"'}}"), 0o600))
	code, out, errOut = do("backup", "list", "--config.file="+config, "--format=json")
	require.Zero(t, code, errOut)
	var listed struct {
		Clusters []struct{ Backups, Deletions []json.RawMessage }
	}
	require.NoError(t, json.Unmarshal([]byte(out), &listed))
	require.Len(t, listed.Clusters[0].Backups, 3+backups.MaxListed)
	require.JSONEq(t, fmt.Sprintf(`{"time": "2026-01-02T12:02:00.000Z", "manifest": %q, "complete": false, "completeAt": "2026-01-02T12:01:00.000Z",
		"start": "2026-01-01T00:00:00.000Z", "end": "2026-01-02T00:01:00.000Z", "samples": 8, "bytes": %d,
		"missing": [{"start": "2026-01-01T00:00:00.000Z", "end": "2026-01-01T00:01:00.000Z"}]}`, "ab12/"+b.manifests[2].Key, b.objects[0].Size+b.objects[1].Size),
		string(listed.Clusters[0].Backups[2]))
	require.JSONEq(t, `{"time": "2026-01-02T12:00:30.000Z", "match": "{__name__=\"deleted\"}", "end": "2026-01-02T12:00:00.000Z",
		"asOf": "2026-01-02T12:00:00.000Z"}`, string(listed.Clusters[0].Deletions[0]))
}

func TestBackupCheck(t *testing.T) {
	dir := t.TempDir()
	b, other := writeBackups(t, dir, "ab12", "prod"), writeBackups(t, dir, "cd34", "test")
	code, out, errOut := do("backup", "check", "--from="+dir)
	require.Zero(t, code, errOut)
	require.Regexp(t, `(?s)prod.*Read 2 data objects.* all 8 objects of 2 backups.*No problems.*test.*No problems`, out)

	b.corrupt(t, b.objects[0].Key)
	code, out, errOut = do("backup", "check", "--from="+dir)
	require.Equal(t, 1, code)
	require.Regexp(t, `(?s)test.*No problems`, out)
	require.Equal(t, "ab12/"+b.objects[0].Key+`: the object is corrupt: its SHA-256 checksum is wrong
  It has 4 samples of 2 series from 2026-01-01T00:00:00Z to 2026-01-01T00:01:00Z.
  2 backups from 2026-01-02T12:00:00.000Z to 2026-01-02T12:01:00.000Z need it.
barograph: cluster prod (ab12): found 1 bad object; the backup from 2026-01-02T12:01:00.000Z needs 1 of them
`, errOut)

	other.putIncomplete(t, 0)
	code, _, errOut = do("backup", "check", "--from="+dir, "--cluster=test")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "no backup was ever complete")
}

func TestBackupNow(t *testing.T) {
	responses, forms := make(chan string, 3), make(chan string, 3)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != "/api/v1/admin/backup" {
			http.NotFound(w, r)
			return
		}
		form, _ := io.ReadAll(r.Body)
		forms <- string(form)
		_, _ = io.WriteString(w, <-responses)
	}))
	defer server.Close()
	for _, text := range []string{
		`{"status":"success","data":{"cluster":"ab12","time":"2026-01-02T12:00:00Z","complete":false,"uploadedBytes":1000,"backlogSeconds":259200}}`,
		`{"status":"success","data":{"cluster":"ab12","time":"2026-01-02T12:01:00.5Z","complete":true,"uploadedBytes":500,"warnings":["look"]}}`,
		`{"status":"error","errorType":"unavailable","error":"the bucket is gone"}`,
	} {
		responses <- text
	}
	var out, errs bytes.Buffer
	require.NoError(t, backups.Now(t.Context(), cli.Streams{Out: &out, Err: &errs}, &cli.Target{URL: server.URL}, backups.NowOptions{StartOver: true}))
	require.Equal(t, "Uploaded 1.0 kB so far; 3 days of samples are left.\nwarning: look\n", errs.String())
	require.Equal(t, "The backup of cluster ab12 from 2026-01-02T12:01:00.500Z is complete. It uploaded 1.5 kB.\n", out.String())

	code, _, errOut := do("backup", "now", "--url="+server.URL, "--resolve-fork", "--start-over")
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: the bucket is gone\n", errOut)
	require.Equal(t, []string{"start_over=true", "", "resolve_fork=true&start_over=true"}, []string{<-forms, <-forms, <-forms})
}

func TestCommandsReportRecordedLosses(t *testing.T) {
	const lostTime = "samples until 2026-01-01T00:00:00Z"
	for cause, checkCode := range map[coverage.Cause]int{coverage.Lost: 1, coverage.Copying: 1, coverage.Dropped: 0} {
		t.Run(string(cause), func(t *testing.T) {
			dir := t.TempDir()
			b := writeBackups(t, dir, "ab12", "prod")
			m := b.newest
			m.Time += 60_000
			m.Coverage = coverage.Lacking(coverage.Missing{Cause: cause, Mint: math.MinInt64, Maxt: january1})
			b.put(t, m)

			target := newRestoreTarget(t)
			require.Contains(t, target.restore(1, dir, "--dry-run"), lostTime)
			require.Contains(t, target.restore(1, dir), lostTime)
			require.NotEmpty(t, target.samples, "the rest is restored")
			require.NotContains(t, target.restore(0, dir, "--start=2026-01-02T00:00:00Z"), lostTime)

			_, out, _ := do("backup", "list", "--from="+dir)
			require.Contains(t, out, time.UnixMilli(m.Time).UTC().Format("2006-01-02T15:04:05.000Z")+"  partial")
			_, out, _ = do("backup", "list", "--from="+dir, "--format=json")
			require.Contains(t, out, `"`+string(cause)+`"`)

			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, `{"status":"success","data":{"complete":true,"coverage":%s}}`, m.Coverage.JSON())
			}))
			defer node.Close()
			for _, args := range [][]string{{"backup", "check", "--from=" + dir}, {"backup", "now", "--url=" + node.URL}} {
				code, out, errOut := do(args...)
				require.Equal(t, checkCode, code, errOut)
				require.Contains(t, errOut, lostTime)
				require.NotRegexp(t, "complete|No problems", out)
			}
		})
	}
}
