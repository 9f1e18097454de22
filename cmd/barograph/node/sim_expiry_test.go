package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	agedSeries = 10
	agedDays   = 20
)

// digitRule keeps the series whose label i is one of some digits.
type digitRule struct {
	digits string
	days   int
}

type digitRules []digitRule

func (rs digitRules) yaml() string {
	var texts []string
	for _, r := range rs {
		texts = append(texts, fmt.Sprintf(`{match: '{i=~"%s"}', keep: %dd}`, strings.Join(strings.Split(r.digits, ""), "|"), r.days))
	}
	return "retention: {rules: [" + strings.Join(texts, ", ") + "]}"
}

func (rs digitRules) expire(k sampleKey, now time.Time) bool {
	for _, r := range rs {
		if strings.Contains(r.digits, strconv.Itoa(k.series)) {
			return k.t < now.Truncate(expiry.Day).AddDate(0, 0, -r.days).UnixMilli()
		}
	}
	return false
}

// aging is a cluster with old samples, and the model of which it must have.
type aging struct {
	*simulation
	all   map[sampleKey]float64
	late  *simNode   // until it joins
	rules digitRules // in force
	// gone must be missing. doubtful may be, since the cutoffs follow the date with a delay.
	gone, doubtful map[sampleKey]bool
}

// data returns the data of a successful response.
func data[T any](p *process, method, path string) (value T, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	w := p.do(ctx, method, path, nil)
	var answer struct {
		Data     T
		Warnings []string
	}
	err := json.Unmarshal(w.Body.Bytes(), &answer)
	return answer.Data, err == nil && w.Code == http.StatusOK && len(answer.Warnings) == 0
}

type agedMatrix struct {
	Result []struct {
		Metric struct{ I string }
		Values [][2]any
	}
}

// aged returns the old samples, by an instant query and by a range query that may be cached.
func aged(p *process, first time.Time) (got map[sampleKey]float64, cached map[sampleKey]float64, ok bool) {
	read := func(path string) (map[sampleKey]float64, bool) {
		matrix, ok := data[agedMatrix](p, http.MethodGet, path)
		samples := map[sampleKey]float64{}
		for _, s := range matrix.Result {
			i, _ := strconv.Atoi(s.Metric.I)
			for _, point := range s.Values {
				samples[sampleKey{i, int64(point[0].(float64)) * 1000}], _ = strconv.ParseFloat(point[1].(string), 64)
			}
		}
		return samples, ok
	}
	got, ok = read("/api/v1/query?query=aged[100d]")
	cached, also := read(fmt.Sprintf("/api/v1/query_range?query=last_over_time(aged[1h])&step=12h&start=%d&end=%d", first.Unix(), first.AddDate(0, 0, agedDays).Unix()))
	return got, cached, ok && also
}

func (a *aging) first() time.Time { return a.began.Truncate(expiry.Day).AddDate(0, 0, -agedDays) }

func (a *aging) load() {
	var all []chunk.Series
	for i := range agedSeries {
		var ts []int64
		var vs []float64
		for half := range 2 * agedDays {
			t := a.first().Add(time.Duration(half) * 12 * time.Hour).UnixMilli()
			ts, vs, a.all[sampleKey{i, t}] = append(ts, t), append(vs, float64(half)), float64(half)
		}
		c, _ := chunk.EncodeFloats(nil, ts, vs)
		all = append(all, chunk.Series{Labels: series.FromStrings("__name__", "aged", "i", fmt.Sprint(i)), Chunks: []chunk.Chunk{c}})
	}
	require.NoError(a.t, a.nodes[0].sendChunks(all))
}

// check compares the answers of all nodes with the model. Unless all must answer, a node may fail to.
func (a *aging) check(after string, all bool) {
	missing := map[sampleKey]bool{}
	for _, n := range a.nodes {
		p := n.running()
		if p == nil {
			continue
		}
		got, cached, ok := aged(p, a.first())
		if !ok {
			require.False(a.t, all, "after %s, %s does not answer", after, n.name)
			continue
		}
		for k, v := range a.all {
			a.doubtful[k] = a.doubtful[k] || a.rules.expire(k, time.Now())
			for _, samples := range []map[sampleKey]float64{got, cached} {
				value, has := samples[k]
				switch {
				case has && a.gone[k]:
					a.t.Fatalf("after %s, %v has returned on %s", after, k, n.name)
				case has && value != v, !has && !a.gone[k] && !a.doubtful[k]:
					a.t.Fatalf("after %s, %v has changed, or disappeared early, on %s", after, k, n.name)
				}
				missing[k] = missing[k] || !has
			}
		}
	}
	for k := range missing {
		a.gone[k] = a.gone[k] || missing[k]
	}
}

func (a *aging) reconfigure(rules digitRules) {
	a.note("the rules become %v", rules)
	text := "barograph: {" + quiet + ", " + simBackupKey + ", " + rules.yaml() + "}"
	require.NoError(a.t, os.WriteFile(a.nodes[0].cfg.ConfigFile, []byte(text), 0o600))
	for _, n := range a.nodes {
		if p := n.running(); p != nil {
			require.NoError(a.t, p.node.Reload())
		}
	}
}

// awaitRules returns the status of a node once the cluster has taken note of some rules.
func (m *simulation) awaitRules(n *simNode, rules digitRules) (status retentionrules.Status) {
	same := func(have []retentionrules.Rule) bool {
		return slices.EqualFunc(have, rules, func(h retentionrules.Rule, r digitRule) bool {
			return time.Duration(h.Keep) == time.Duration(r.days)*expiry.Day && strings.ReplaceAll(h.Match, "|", "") == `{i=~"`+r.digits+`"}`
		})
	}
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		status, _ = data[retentionrules.Status](n.running(), http.MethodGet, retentionrules.StatusPath)
		if p := status.Pending; len(status.Differing) == 0 && (p == nil && same(status.Rules) || p != nil && same(p.Rules) && p.Rules[0].Effect != nil) {
			return status
		}
		require.True(m.t, time.Now().Before(end), "the rules %v: %+v", rules, status)
	}
}

// change changes the rules, and confirms them or takes them back. n is not affected by a fault.
func (a *aging) change(n *simNode) {
	var rules digitRules
	for range a.faults.IntN(4) {
		rules = append(rules, digitRule{[]string{"01", "123", "456", "0123456789"}[a.faults.IntN(4)], 1 + a.faults.IntN(agedDays+5)})
	}
	a.check("a fault", false)
	a.reconfigure(rules)
	pending := a.awaitRules(n, rules).Pending
	a.check("a reload", false)
	if pending == nil {
		a.rules = rules
		return
	}
	losing, announced := map[int]bool{}, int64(0)
	for k := range a.all {
		if rules.expire(k, time.Now()) && !a.gone[k] && !a.doubtful[k] {
			losing[k.series] = true
		}
	}
	for _, r := range pending.Rules {
		announced += r.Effect.Series
	}
	if time.Since(time.Now().Truncate(expiry.Day)) > 2*time.Minute { // Otherwise the preview may be yesterday's.
		require.GreaterOrEqual(a.t, announced, int64(len(losing)), "the problem says what will go")
	}
	if a.faults.IntN(4) == 0 {
		a.reconfigure(a.rules)
		require.Nil(a.t, a.awaitRules(n, a.rules).Pending)
		return
	}
	before := time.Now()
	_, ok := data[retentionrules.Status](n.running(), http.MethodPost, retentionrules.ConfirmPath+"?id="+pending.ID)
	require.True(a.t, ok)
	a.rules = rules
	for k := range a.all {
		a.gone[k] = a.gone[k] || rules.expire(k, before)
	}
	time.Sleep(3 * time.Second) // Other nodes follow.
	a.check("a confirmation", false)
}

func (m *simulation) restoreAll(b *restore.Backup) bulk.Result {
	plan, err := b.Plan(m.t.Context(), restore.Selection{Span: series.Always()}, math.MinInt64)
	require.NoError(m.t, err)
	sender := m.nodes[0].bulkClient().NewSender(m.t.Context(), bulk.SenderOptions{})
	defer sender.Close()
	_, err = plan.Run(m.t.Context(), sender, func(int64) {})
	require.NoError(m.t, err)
	return sender.Result()
}

// restore restores a backup that has all samples.
func (a *aging) restore(b *restore.Backup) {
	a.note("an early backup is restored")
	a.check("the time before a restore", true)
	result := a.restoreAll(b)
	clear(a.gone)
	clear(a.doubtful)
	a.check("a restore", true)
	skipped := int64(0)
	for _, r := range result.Rejected {
		require.Equal(a.t, ingest.Expired.ID(), r.ID)
		skipped += r.Samples
	}
	maps.DeleteFunc(a.gone, func(_ sampleKey, gone bool) bool { return !gone })
	require.EqualValues(a.t, len(a.gone), skipped, "the restore says what it skips")
}

// fault begins a fault that leaves the first node alone, and returns what ends it.
func (a *aging) fault() (end func()) {
	victim := a.nodes[1+a.faults.IntN(2):][:1]
	switch a.faults.IntN(6) {
	case 0, 1:
		return a.crash(a.faults.IntN(101), victim)
	case 2:
		a.note("FAULT: %s loses its store", victim[0].name)
		a.stop(victim[0])
		for _, dir := range []string{"/store", "/wal"} {
			require.NoError(a.t, victim[0].mem.RemoveAll(victim[0].cfg.Storage.Path+dir))
		}
		return func() { a.startAll(victim) }
	case 3:
		if a.late != nil {
			a.note("FAULT: %s joins", a.late.name)
			a.start(a.late)
			a.nodes, a.late = append(slices.Clip(a.nodes), a.late), nil
		}
	}
	return func() {}
}

// Rules change at random while nodes are down, lose their disks, join, and are restored. Midnight passes in between.
func TestRetentionRulesAgainstAModel(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulateCatalog(t, func(t *testing.T) { ageAtRandom(t, seed) })
		})
	}
}

func ageAtRandom(t *testing.T, seed uint64) {
	time.Sleep(expiry.Day - 4*time.Minute)
	all := sites(t, seed, 4, 1, 1)
	defer endAll(all)
	a := &aging{simulation: all[0], all: map[sampleKey]float64{}, gone: map[sampleKey]bool{}, doubtful: map[sampleKey]bool{}}
	standby, empty, own := all[1], all[2], digitRules{{"09", 15}}
	a.faults = rand.New(rand.NewPCG(seed, 54))
	for _, n := range slices.Concat(a.nodes, standby.nodes, empty.nodes) {
		n.cfg.Cluster.BootstrapExpect = min(n.cfg.Cluster.BootstrapExpect, 3)
		require.NoError(t, n.cfg.Storage.Retention.Set("10d,5m:1y"))
	}
	a.nodes[3].cfg.Cluster.BootstrapExpect = 0
	a.configureAll(simBackupKey)
	standby.follow(a.simulation)
	text, err := os.ReadFile(standby.nodes[0].cfg.ConfigFile)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(standby.nodes[0].cfg.ConfigFile, []byte(strings.Replace(string(text), "follow:", own.yaml()+", follow:", 1)), 0o600))
	source := shareBackupDisk(t, a.nodes...)
	a.nodes, a.late = a.nodes[:3], a.nodes[3]
	a.startAll(a.nodes)
	require.True(t, a.settle("the first start"))
	a.load()
	a.backUpNow()
	clusters, err := source.Clusters(t.Context())
	require.NoError(t, err)
	early, err := clusters[0].Open(t.Context(), math.MaxInt64)
	require.NoError(t, err)

	standby.startAll(standby.nodes)
	require.True(t, standby.settle("the first start"))
	for got := map[sampleKey]float64{}; len(got) < len(a.all); time.Sleep(time.Second) {
		require.Less(t, time.Since(a.began), 3*time.Minute, "the standby has %d samples", len(got))
		got, _, _ = aged(standby.nodes[0].running(), a.first())
	}
	standby.call(http.MethodPost, retentionrules.ConfirmPath+"?id="+standby.awaitRules(standby.nodes[0], own).Pending.ID, "")
	confirmed := time.Now()

	for round := 0; round < 8 || time.Since(a.began) < 11*time.Minute; round++ {
		end := a.fault()
		for range 1 + a.faults.IntN(2) {
			a.change(a.nodes[0])
		}
		end()
		for pause := 10 * time.Millisecond; pause < 3*time.Second; pause *= 2 {
			a.check("a restart", false)
			time.Sleep(pause)
		}
		require.True(t, a.settle("a fault"))
		a.check("a repair", true)
		if a.faults.IntN(3) == 0 {
			a.restore(early)
		}
		a.backUpNow()
		time.Sleep(40 * time.Second)
	}
	time.Sleep(2 * time.Minute) // Space is freed.
	a.check("all faults", true)

	// The standby warns of restored times until it has compared them, which it does every five minutes.
	got, _, ok := aged(standby.nodes[0].running(), a.first())
	for end := time.Now().Add(5 * time.Minute); !ok && time.Now().Before(end); {
		time.Sleep(5 * time.Second)
		got, _, ok = aged(standby.nodes[0].running(), a.first())
	}
	require.True(t, ok)
	for k := range a.all {
		_, has := got[k]
		require.True(t, has != own.expire(k, confirmed) || has != own.expire(k, time.Now()), "the standby has its own rules: %v", k)
	}
	empty.startAll(empty.nodes)
	require.True(t, empty.settle("the first start"))
	last, err := clusters[0].Open(t.Context(), math.MaxInt64)
	require.NoError(t, err)
	require.Empty(t, empty.restoreAll(last).Rejected)
	got, _, _ = aged(empty.nodes[0].running(), a.first())
	for k, v := range a.all {
		saved, has := got[k]
		require.True(t, a.gone[k] || has && saved == v, "the backup lacks %v", k)
	}
	for _, n := range a.nodes {
		if n.running() != nil {
			require.Zero(t, a.metric(n, "barograph_backup_loss_end_timestamp_seconds"), "expired samples are no loss")
		}
	}
	for _, n := range a.nodes {
		if n.running() != nil {
			a.stop(n)
			for k := range a.held(n) {
				require.False(t, a.gone[k], "%s holds %v", n.name, k)
			}
		}
	}
}

// Queries count on whichever node they arrive, and their counts outlive that node.
func TestUsageInACluster(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		all := sites(t, 1, 3)
		defer endAll(all)
		m := all[0]
		m.faults = rand.New(rand.NewPCG(1, 54))
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		m.call(http.MethodPost, "/api/v1/import/prometheus", "first 1\nsecond 1\nthird 1\nnever 1\n")
		time.Sleep(2 * time.Second)
		unused := func() (names []string) {
			report, ok := data[usage.Report](m.nodes[2].running(), http.MethodGet, usage.Path+"?window=5m")
			require.True(t, ok)
			require.EqualValues(t, 4, report.Series)
			for _, metric := range report.Metrics {
				if metric.Status == usage.Unused {
					names = append(names, metric.Name)
				}
			}
			return names
		}
		query := func(n *simNode, name string) {
			require.Equal(t, http.StatusOK, n.running().do(t.Context(), http.MethodGet, "/api/v1/query?query="+name, nil).Code)
		}
		require.Empty(t, unused(), "queries have been counted for less than the window")
		time.Sleep(5 * time.Minute)
		query(m.nodes[0], "first")
		require.Equal(t, []string{"never", "second", "third"}, unused())
		query(m.nodes[1], "second")
		m.restartAll(func(*simNode) {})
		query(m.nodes[0], "third")
		time.Sleep(61 * time.Second)
		m.kill(m.faults, 0, m.nodes[0])
		require.Empty(t, unused(), "the node does not respond")
		time.Sleep(30 * time.Second)
		require.Empty(t, unused(), "the node is down")
		m.startAll(m.nodes[:1])
		require.True(t, m.settle("a crash"))
		require.Equal(t, []string{"never"}, unused())
	})
}
