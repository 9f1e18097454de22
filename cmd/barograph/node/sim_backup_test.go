package node

import (
	"context"
	"math"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const simBackupKey = "backup: {url: 'file:///backup', every: 7s}"

// shareBackupDisk gives nodes a directory for backups, and returns a reader for it.
func shareBackupDisk(t *testing.T, nodes ...*simNode) *restore.Source {
	disk := vfs.NewMem()
	require.NoError(t, disk.MkdirAll("/backup", 0o700))
	for _, n := range nodes {
		n.cfg.backupDisk = disk
	}
	b, err := bucket.Open(bucket.Config{URL: "/backup", FS: disk})
	require.NoError(t, err)
	return restore.NewSource(b, restore.Options{})
}

// addBackup adds backups to the configuration of all nodes.
func (m *simulation) addBackup() *restore.Source {
	file := m.nodes[0].cfg.ConfigFile
	text, err := os.ReadFile(file)
	require.NoError(m.t, err)
	text = []byte(strings.Replace(string(text), "barograph: {", "barograph: {"+simBackupKey+", ", 1))
	require.NoError(m.t, os.WriteFile(file, text, 0o600))
	return shareBackupDisk(m.t, m.nodes...)
}

// collected is a restore.Sink that keeps the samples of the simulation's clients, and counts windows.
type collected struct {
	samples map[sampleKey]float64
	raw     int // samples of other metrics
	windows int
	aged    agedBackup
}

func (c *collected) Flush() error { return nil }

func (c *collected) Add(s chunk.Series) error {
	if string(s.Labels.Get("__name__")) == "aged" {
		return c.aged.add(s)
	}

	number := -1
	for name, value := range s.Labels.All() {
		if string(name) == "i" && strings.Contains(s.Labels.String(), `"sim"`) {
			number, _ = strconv.Atoi(string(value))
		}
	}
	for _, one := range s.Chunks {
		if one.Enc == chunk.Windows {
			ws, err := chunk.AppendWindows(nil, one)
			if err != nil {
				return err
			}
			c.windows += len(ws)
			continue
		}
		if number < 0 {
			c.raw += one.Samples
			continue
		}
		ts, vs, err := chunk.Decode(nil, nil, one)
		if err != nil {
			return err
		}
		for i, t := range ts {
			c.samples[sampleKey{number, t}] = vs[i]
		}
	}
	return nil
}

// readBackup returns what a restore of a time range would send.
func readBackup(t *testing.T, c *restore.Cluster, asOf int64, span series.Span) (*restore.Backup, *collected) {
	b, err := c.Open(t.Context(), asOf)
	require.NoError(t, err)
	p, err := b.Plan(t.Context(), restore.Selection{Span: span}, math.MinInt64)
	require.NoError(t, err)
	got := &collected{samples: map[sampleKey]float64{}, aged: agedBackup{}}
	losses, err := p.Run(t.Context(), got, func(int64) {})
	require.NoError(t, err)
	require.Empty(t, append(losses, b.Losses...))
	return b, got
}

func (m *simulation) backUpNow() {
	w := m.nodes[len(m.nodes)-1].running().do(context.Background(), http.MethodPost, "/api/v1/admin/backup", nil)
	if !strings.Contains(w.Body.String(), `"complete":true`) {
		m.fail("the requested backup: %s", w.Body)
	}
}

// verifyBackups checks that every backup, whatever happened while it was written, has all samples that were acknowledged
// before the time up to which it claims to be complete.
func (m *simulation) verifyBackups(source *restore.Source) {
	m.backUpNow()
	clusters, err := source.Clusters(m.t.Context())
	if err != nil || len(clusters) != 1 {
		m.fail("%d clusters have backups: %v", len(clusters), err)
		return
	}
	complete := 0
	for _, e := range clusters[0].Entries {
		if !e.Complete {
			continue
		}
		complete++
		b, got := readBackup(m.t, clusters[0], e.Time, series.Always())
		if wrong := m.ledger.compareBackup(got.samples, time.UnixMilli(b.Manifest.CompleteAt)); len(wrong) > 0 {
			m.fail("the backup at %.3f:\n\t%s", time.UnixMilli(e.Time).Sub(m.began).Seconds(), strings.Join(head(wrong, 10), "\n\t"))
		}
	}
	m.note("%d of %d backups are complete", complete, len(clusters[0].Entries))
}

// TestBackupOfRegionAndStandby backs up a day before and after it is downsampled. A standby with the same destination
// writes nothing until it is promoted, and then has backups of its own.
func TestBackupOfRegionAndStandby(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		primary, standby := c.region, c.copy
		primary.configureAll("")
		standby.follow(primary)
		primary.addBackup()
		standby.addBackup()
		source := shareBackupDisk(t, append(primary.nodes[:3:3], standby.nodes...)...)
		for _, m := range []*simulation{primary, standby} {
			for _, n := range m.nodes {
				require.NoError(t, n.cfg.Storage.Retention.Set("5d,5m:1y"))
			}
			m.startAll(m.nodes)
		}
		require.True(t, primary.settle("the first start") && standby.settle("the first start"))
		day := time.Now().Truncate(24 * time.Hour).Add(-70 * 24 * time.Hour)
		newest := func(clusters int) (*restore.Backup, *collected) {
			all, err := source.Clusters(t.Context())
			require.NoError(t, err)
			require.Len(t, all, clusters)
			return readBackup(t, all[clusters-1], math.MaxInt64, series.Span{Mint: day.UnixMilli(), Maxt: day.Add(24 * time.Hour).UnixMilli()})
		}

		primary.fillDay(day)
		primary.setRule("rule_kept", 1)
		primary.backUpNow()
		_, got := newest(1)
		require.Equal(t, []int{10 * 2880, 0}, []int{got.raw, got.windows})

		for _, n := range primary.nodes {
			require.Less(t, n.running().do(t.Context(), http.MethodPost, "/api/v1/admin/storage/downsample", nil).Code, 300)
		}
		primary.backUpNow()
		_, got = newest(1)
		require.Equal(t, []int{0, 10 * 288}, []int{got.raw, got.windows})

		time.Sleep(30 * time.Second)
		w := standby.nodes[0].running().do(t.Context(), http.MethodPost, "/api/v1/admin/backup", nil)
		require.Contains(t, w.Body.String(), errStandbyBackup.Error())
		newest(1)

		for _, n := range primary.nodes {
			primary.stop(n)
		}
		standby.changeRole("promote")
		standby.backUpNow()
		b, got := newest(2)
		require.Equal(t, "copy", b.Manifest.Name)
		require.Equal(t, []int{0, 10 * 288}, []int{got.raw, got.windows})
		require.Len(t, b.Catalog.RuleGroups, 1)
	})
}
