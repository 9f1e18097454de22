package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/bundle"
)

// restoreTarget is a server that records what a restore sends.
type restoreTarget struct {
	t    *testing.T
	url  string
	bulk bulk.Target

	mu       sync.Mutex
	reject   []bulk.Rejection
	displace bool           // one sample of each request
	samples  map[string]int // by metric name
	catalogs []*catalog.Catalog
}

func newRestoreTarget(t *testing.T) *restoreTarget {
	r := &restoreTarget{t: t, bulk: bulk.Target{ClusterID: "ef56", Retention: "30d"}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *restoreTarget) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	assert.NoError(r.t, err)
	r.mu.Lock()
	defer r.mu.Unlock()
	var response any = map[string]any{"status": "success", "data": r.bulk}
	switch {
	case req.URL.Path == catalog.Path:
		c, err := catalog.Decode(body)
		assert.NoError(r.t, err)
		assert.NotEmpty(r.t, r.samples, "the groups come after the samples")
		r.catalogs, response = append(r.catalogs, c), catalog.Added{RuleGroups: catalog.Counts{Added: len(c.RuleGroups)}}
	case req.Method == http.MethodPost:
		all, err := bundle.Decode(body, nil)
		assert.NoError(r.t, err)
		result := bulk.Result{Rejected: r.reject}
		if r.displace {
			result.Displaced, result.FirstDisplaced = 1, "kept"
		}
		for _, s := range all {
			for _, c := range s.Chunks {
				r.samples[string(s.Labels.Get("__name__"))] += c.Samples
				result.Samples += int64(c.Samples)
			}
		}
		response = map[string]any{"status": "success", "data": result}
	}
	assert.NoError(r.t, json.NewEncoder(w).Encode(response))
}

// restore runs the command, and returns all of its output.
func (r *restoreTarget) restore(code int, dir string, args ...string) string {
	r.t.Helper()
	r.mu.Lock()
	r.samples, r.catalogs = map[string]int{}, nil
	r.mu.Unlock()
	got, out, errOut := do(append([]string{"restore", "--from=" + dir, "--url=" + r.url}, args...)...)
	require.Equal(r.t, code, got, out+errOut)
	r.mu.Lock() // The caller reads what the handler has written.
	defer r.mu.Unlock()
	return out + errOut
}

func TestRestore(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	b := writeBackups(t, dir, "ab12", "prod")
	plan := `Backup:   cluster prod (ab12), 2026-01-02T12:01:00.000Z
Target:   ` + r.url + `
Samples:  from 2026-01-01T00:00:00Z to 2026-01-02T00:01:00Z; reading ` + cli.SizeText(b.objects[0].Size+b.objects[1].Size) + `
Groups:   1 rule group and 0 pushed groups
These deletions precede the backup. Their samples are left out, unless they were written again:
  2026-01-02T12:00:30.000Z  {__name__="deleted"}, samples until 2026-01-02T12:00:00Z
    To undo it, restore with --as-of=2026-01-02T12:00:00.000Z --match='{__name__="deleted"}'
`
	require.Equal(t, plan+"This was a dry run, so nothing was sent.\n", r.restore(0, dir, "--dry-run"))
	require.Empty(t, r.samples)
	require.Empty(t, r.catalogs)

	out := r.restore(0, dir)
	require.Contains(t, out, plan+"Restored 4 samples in ")
	require.Contains(t, out, "Added 1 rule group, ")
	require.Equal(t, map[string]int{"kept": 4}, r.samples)
	require.Len(t, r.catalogs, 1)
	require.Equal(t, b.newest.Time, r.catalogs[0].Time)

	require.Contains(t, r.restore(0, dir, "--samples-only"), "none; leaving out 1 rule group")
	require.Empty(t, r.catalogs)
	r.restore(0, dir, "--as-of=2026-01-02T12:00:00.000Z", `--match={__name__="deleted"}`)
	require.Equal(t, map[string]int{"deleted": 4}, r.samples)
	require.Empty(t, r.catalogs)
	r.restore(0, dir, "--start=2026-01-01T00:01:00Z", "--end=2026-01-02T00:00:00Z")
	require.Equal(t, map[string]int{"kept": 2}, r.samples)

	r.bulk.Oldest, r.bulk.OldestRaw = january1+oneDay, january1+2*oneDay
	out = r.restore(1, dir)
	require.Contains(t, out, "the backup does not record its retention")
	require.Contains(t, out, "retention (30d) drops about 4 samples from 2026-01-01T00:00:00Z to 2026-01-01T00:01:00Z")
	require.Contains(t, out, "before 2026-01-03T00:00:00Z only in downsampled form")
	require.Equal(t, map[string]int{"kept": 2}, r.samples)
	r.restore(0, dir, "--start=2026-01-02T00:00:00Z")

	// Only samples that the source would still keep count as missing.
	for code, kept := range []int64{january1 + oneDay, january1} {
		m := b.newest
		m.Time, m.Retention = m.Time+1, time.Now().UnixMilli()-kept-time.Hour.Milliseconds()*int64(1-2*code)
		b.put(t, m)
		require.Contains(t, r.restore(code, dir), "retention (30d) drops")
		r.restore(code, dir, "--dry-run")
	}
}

// A time in whole seconds includes that second, up to a deletion in it.
func TestRestoreAsOfAWholeSecond(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	b := writeBackups(t, dir, "ab12", "prod")
	withDeletion := b.newest
	first, err := b.archive.Manifest(t.Context(), b.manifests[0])
	require.NoError(t, err)
	for _, after := range []int64{29_400, 29_900} { // The deletion is at 12:00:30.000.
		m := *first
		m.Time += after
		b.put(t, m)
	}
	withDeletion.Time = first.Time + 30_500
	b.put(t, withDeletion)
	for asOf, want := range map[string]string{
		"2026-01-02T12:00:29Z": "12:00:29.900Z", "1767355229": "12:00:29.900Z", "1767355229.0": "12:00:00.000Z", "2026-01-02T12:00:29.500Z": "12:00:29.400Z",
		"1767355230": "12:00:29.900Z", "1767355230.5": "12:00:30.500Z", "1767355231": "12:00:30.500Z",
	} {
		require.Contains(t, r.restore(0, dir, "--dry-run", "--as-of="+asOf), "(ab12), 2026-01-02T"+want, asOf)
	}
}

func TestRestoreAsOfDoesNotGuessTheCluster(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	own := writeBackups(t, dir, "ef56", "prod")
	writeBackups(t, dir, "ab12", "prod")
	require.Contains(t, r.restore(1, dir, "--as-of=2026-01-02T12:00:10Z"), "choose one with --cluster=ID")
	require.Contains(t, r.restore(0, dir, "--as-of=2026-01-02T12:00:10Z", "--cluster=ef56"), "(ef56)")
	m := own.newest
	m.Time -= oneDay
	own.put(t, m)
	require.Contains(t, r.restore(0, dir, "--as-of=2026-01-02T11:00:00Z"), "Backup:   cluster prod (ef56)")
}

func TestCommandsOnAFork(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	b := writeBackups(t, dir, "ab12", "prod")
	m := b.newest
	m.Number, m.Parent, m.Time = 1, b.manifests[1].Key, m.Time+1
	b.put(t, m)
	m.Number, m.Forked, m.Days = 2, true, m.Days[:1]
	b.put(t, m)

	out := r.restore(1, dir)
	require.Empty(t, r.samples)
	branches := regexp.MustCompile(`--branch=(\w+)`).FindAllStringSubmatch(out, -1)
	require.Len(t, branches, 2, out)
	for i, samples := range []int{4, 2} {
		require.Contains(t, r.restore(0, dir, branches[i][0]), "restore with "+branches[i][0]+" --as-of=")
		require.Equal(t, map[string]int{"kept": samples}, r.samples)
	}
	require.Contains(t, r.restore(1, dir, "--branch=0"), `no branch "0"`)
	for _, command := range []string{"list", "check"} {
		code, out, errOut := do("backup", command, "--from="+dir)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, "the backups have forked")
		require.Regexp(t, "(?s)branch "+branches[0][1]+".*branch "+branches[1][1], out)
		code, _, errOut = do("backup", command, "--from="+dir, branches[0][0])
		require.Zero(t, code, errOut)
	}
}

func TestRestoreSaysWhatIsMissing(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	b := writeBackups(t, dir, "ab12", "prod")
	r.reject = []bulk.Rejection{{ID: "err-barograph-too-old", Samples: 1}}
	r.restore(0, dir)
	r.reject = []bulk.Rejection{{ID: "err-barograph-too-new", Samples: 1}}
	require.Contains(t, r.restore(1, dir), "the target rejected 1 sample: err-barograph-too-new")
	r.reject, r.displace = nil, true
	require.Regexp(t, `the target has left out \d samples? that overlaps? downsampled windows`, r.restore(1, dir))
	r.displace = false

	b.putIncomplete(t, b.newest.Time)
	out := r.restore(0, dir)
	require.Contains(t, out, "everything that was written before 2026-01-02T12:01:00Z")
	require.Contains(t, out, "Samples from 2026-01-01T00:00:00Z to 2026-01-01T00:01:00Z may be missing.")
	b.putIncomplete(t, 0)
	require.Contains(t, r.restore(1, dir), "never completed a backup")
	require.Equal(t, map[string]int{"kept": 4}, r.samples)

	b.corrupt(t, b.manifests[3].Key)
	require.Contains(t, r.restore(1, dir), "The one from 2026-01-02T12:02:00.000Z is used instead.")
	require.Equal(t, map[string]int{"kept": 4}, r.samples)

	b.corrupt(t, b.objects[1].Key)
	out = r.restore(1, dir, "--as-of=2026-01-02T12:01:00Z")
	require.Contains(t, out, b.objects[1].Key)
	require.Contains(t, out, "4 samples of 2 series from 2026-01-02T00:00:00Z to 2026-01-02T00:01:00Z")
	require.Equal(t, map[string]int{"kept": 2}, r.samples)
	require.Len(t, r.catalogs, 1)
}

func TestRestoreChoosesACluster(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	require.Contains(t, r.restore(1, dir), "no backups were found")
	writeBackups(t, dir, "ef56", "prod")
	require.Contains(t, r.restore(1, dir), "To restore these, add --cluster=ef56")
	writeBackups(t, dir, "ab12", "prod")
	require.Contains(t, r.restore(0, dir), "add --cluster=ef56.\nBackup:   cluster prod (ab12)")
	writeBackups(t, dir, "cd34", "test")
	require.Contains(t, r.restore(1, dir), `choose one with --cluster=ID:
  ID    NAME  NEWEST BACKUP
  ab12  prod  2026-01-02T12:01:00.000Z
  cd34  test  2026-01-02T12:01:00.000Z
  ef56  prod  2026-01-02T12:01:00.000Z  (the target)
`)
	require.Empty(t, r.samples)
	require.Regexp(t, `(?s)Backup:   cluster prod \(ef56\).*restore with --cluster=ef56 --as-of=`, r.restore(0, dir, "--cluster=ef"))
	require.Contains(t, r.restore(1, dir, "--cluster=stage"), `no backups of "stage"`)
}

// With a share that is not mounted, a new cluster finds only the backups that it has just written itself.
func TestRestoreRefusesTheTargetsOwnBackups(t *testing.T) {
	const warning = "has only the target's own backups, which begin at 2026-01-02T12:00:00.000Z"
	dir, r := t.TempDir(), newRestoreTarget(t)
	writeBackups(t, dir, r.bulk.ClusterID, "prod")
	require.Contains(t, r.restore(1, dir), warning)
	require.NotContains(t, r.restore(0, dir, "--cluster=prod"), warning)
	require.NotContains(t, r.restore(0, dir, "--as-of=2026-01-02T12:00:10Z"), warning)

	writeBackups(t, dir, "ab12", "prod")
	require.NotContains(t, r.restore(0, dir), warning)
}

func TestRestoreAfterASwitchOfSites(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	former, own := writeBackups(t, dir, "ab12", "east"), writeBackups(t, dir, "ef56", "west")
	next := own.newest
	next.Time, next.Followed = next.Time+60_000, []string{"ab12"}
	own.put(t, next)

	require.Contains(t, r.restore(1, dir), `choose one with --cluster=ID:
  ID    NAME  NEWEST BACKUP
  ab12  east  2026-01-02T12:01:00.000Z  (a predecessor)
  ef56  west  2026-01-02T12:02:00.000Z  (the target)
`)
	require.Empty(t, r.samples)
	require.Contains(t, r.restore(0, dir, "--cluster=east"), "Backup:   cluster east (ab12)")

	_, out, _ := do("backup", "list", "--from="+dir)
	require.Regexp(t, `(?s)cluster east.*This is a predecessor of the cluster west \(ef56\).*remove the directory ab12 .*The cluster west`, out)
	_, out, _ = do("backup", "list", "--from="+dir, "--format=json")
	require.Contains(t, out, `"successor": "ef56"`)

	// After a switch back, the other site's backups are the newer ones again. But so they may be after a split.
	next = former.newest
	next.Time += 120_000
	former.put(t, next)
	require.Contains(t, r.restore(1, dir), "the target and its other site have both written backups")
}

func TestRestoreAfterADrill(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	writeBackups(t, dir, "ef56", "west")
	drill := writeBackups(t, dir, "ab12", "east")
	next := drill.newest
	next.Time += 60_000
	next.Drill = true
	drill.put(t, next)

	require.Contains(t, r.restore(1, dir), `choose one with --cluster=ID:
  ID    NAME  NEWEST BACKUP
  ef56  west  2026-01-02T12:01:00.000Z  (the target)
  ab12  east  2026-01-02T12:02:00.000Z  (a drill)
`)
	require.Empty(t, r.samples)
	require.Contains(t, r.restore(0, dir, "--cluster=west"), "Backup:   cluster west (ef56)")
}

func TestRestoreFailsOnAnEmptyMatch(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	writeBackups(t, dir, "ab12", "prod")
	require.Contains(t, r.restore(1, dir, "--match=misspelt"), "--match selects no samples")
	require.NotContains(t, r.restore(0, dir, `--match={__name__=~".+"}`), "--match selects no samples")
}

func TestRestoreRejectsWrongFlags(t *testing.T) {
	dir, r := t.TempDir(), newRestoreTarget(t)
	writeBackups(t, dir, "ab12", "prod")
	for flag, want := range map[string]string{
		"--as-of=2026-01-02T11:00:00Z": "the oldest backup of cluster prod (ab12) is from 2026-01-02T12:00:00.000Z",
		"--as-of=yesterday":            `--as-of: "yesterday" is neither`,
		"--match=sum(up)":              `--match: "sum(up)" is not a series selector`,
		"--config.file=" + dir + "/no": "no such file",
	} {
		require.Contains(t, r.restore(1, dir, flag), want)
	}
	require.Contains(t, r.restore(1, dir, "--start=2", "--end=1"), "--end is before --start")
	require.Contains(t, r.restore(1, ""), "with --from or --config.file")
	require.Contains(t, r.restore(1, "ftp://x/y"), "s3://BUCKET/PREFIX")
}
