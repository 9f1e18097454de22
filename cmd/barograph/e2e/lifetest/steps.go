package lifetest

import (
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/export"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/series"
)

type step struct {
	name string
	run  func()
}

// schedule returns the steps of a life. Raw samples meet each step in a random order, and downsampled ones some of them.
func (l *life) schedule() []step {
	shuffled := func(steps ...step) []step {
		l.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
		return steps
	}
	kill, move := step{"kill", l.cluster.Kill}, step{"move", l.cluster.Move}
	restore, export := step{"back up and restore", l.restore}, step{"export", l.export}

	steps := slices.Concat(
		[]step{{"write", l.writeAndRecord}},
		shuffled(kill, move, restore, export, step{"flush", l.flush}, step{"seal", l.seal}, step{"delete some", l.deleteSome}),
		[]step{{"downsample", func() { l.downsample(narrowWindow, rawRetention+3*day) }}},
	)
	if l.oneIn(3) {
		// Windows are widened by whole months.
		steps = append(steps, step{"downsample further", func() { l.downsample(wideWindow, narrowRetention+35*day) }})
	}
	return slices.Concat(steps, shuffled(kill, move, restore, export)[:2], []step{{"delete all", l.deleteOdd}})
}

// writeAll sends all samples.
func (l *life) writeAll() {
	sources := newSources()
	streams := l.streams(sources)
	send := func(src *source, round int) {
		present := slices.DeleteFunc(slices.Clone(streams[src]), func(s *stream) bool { return len(s.parts[round].samples) == 0 })
		l.expect(src, present, round, src.send(l, present, round))
	}

	for round := range rounds {
		for _, src := range sources {
			send(src, round)

			// A sender repeats an earlier request after a timeout.
			if !src.isExposed && l.oneIn(rounds) {
				send(src, l.IntN(round+1))
			}
		}
	}
	if l.failed {
		l.t.FailNow()
	}

	// The samples of the last scrape may still be on their way.
	sendScrape(l, nil, 0)
	time.Sleep(time.Second)
	l.checkAnnotations(streams)
	l.adopt()
	l.checkQueries(l.anyNode(), 0)
}

// writeAndRecord sends all samples, adds the results of rules, and then ends the sources that go on by themselves.
func (l *life) writeAndRecord() {
	l.writeAll()
	l.record()

	// After a start, a node reads the values of a pushed group from its storage, and repeats them.
	if l.oneIn(2) {
		l.cluster.Kill()
		l.opts.Client.CloseIdleConnections()
		l.awaitRules()
	}

	l.cluster.Configure(fmt.Sprintf(nodeConfig, l.opts.BackupURL))
	for _, node := range l.cluster.URLs() {
		l.succeed(node, request{path: "/-/reload"})
	}
	l.stopRecording()
	l.succeed(l.anyNode(), request{method: http.MethodDelete, path: pushPath})

	// The series of rules, scrapes and pushes are the only ones with other names.
	live := url.Values{"query": {fmt.Sprintf(`count({group!="",__name__!=%q})`, metricName)}}
	l.await("the last stale marker", func() bool {
		var data struct{ Result []any }
		l.getJSON(l.anyNode(), "/api/v1/query?"+live.Encode(), &data)
		return len(data.Result) == 0
	})
	l.adopt()
}

// administer sends a request of the admin API to each node.
func (l *life) administer(path string) {
	l.opts.Client.CloseIdleConnections()
	for _, node := range l.cluster.URLs() {
		l.succeed(node, request{path: "/api/v1/admin/" + path})
	}
}

func (l *life) flush() { l.administer("storage/flush") }

func (l *life) seal() {
	l.cluster.Pause(day + time.Hour)
	l.flush()
	l.administer("storage/seal")
}

// downsample lets so much time pass that all samples are due for a window.
func (l *life) downsample(window, after time.Duration) {
	l.cluster.Pause(after)
	l.flush()
	l.administer("storage/downsample")
	l.window = window
}

// restore backs the cluster up, and restores it into an empty node as barograph restore does.
func (l *life) restore() {
	l.await("a complete backup", func() bool {
		var round struct{ Complete bool }
		l.decode(l.succeed(l.anyNode(), request{path: "/api/v1/admin/backup"}), &round)
		return round.Complete
	})

	node, stop := l.cluster.StartEmpty("barograph: {" + storageConfig + "}")
	defer stop()
	ctx := l.t.Context()
	client := bulk.NewClient(l.parseURL(node), l.opts.Client)
	target, err := client.Describe(ctx)
	l.must(err, "describe the target")

	// A standalone node that has become a cluster has backups under both IDs.
	clusters, err := l.opts.Backups.Clusters(ctx)
	l.must(err, "list the backups")
	newest := slices.MaxFunc(clusters, func(a, b *restore.Cluster) int {
		return int(a.Entries[len(a.Entries)-1].Time - b.Entries[len(b.Entries)-1].Time)
	})
	backup, err := newest.Open(ctx, math.MaxInt64)
	l.must(err, "open the backup")
	plan, err := backup.Plan(ctx, restore.Selection{Span: series.Always()}, target.Oldest)
	l.must(err, "plan the restore")

	sender := client.NewSender(ctx, bulk.SenderOptions{})
	defer sender.Close()
	losses, err := plan.Run(ctx, sender, func(int64) {})
	l.must(err, "restore the samples")
	added, err := catalog.Send(ctx, l.opts.Client, l.parseURL(node), plan.Catalog)
	l.must(err, "restore the catalog")

	losses = append(losses, backup.Losses...)
	if rejected := sender.Result().Rejected; len(losses)+len(rejected)+added.Rejected() > 0 || !backup.Manifest.Coverage.Complete() {
		l.fail("the restore is incomplete: %v, %+v, %v, %+v", losses, rejected, added.Rejections, backup.Manifest.Coverage)
	}
	l.checkChunks(node)
	l.checkCounts(node)
}

func (l *life) parseURL(node string) *url.URL {
	parsed, err := url.Parse(node)
	l.must(err, "parse a URL")
	return parsed
}

func (l *life) export() {
	opts := export.Options{
		Dir: l.t.TempDir(), URL: l.parseURL(l.anyNode()), Client: l.opts.Client, Out: io.Discard,
		Selectors: []string{allSeries}, End: time.Now(),
	}
	l.must(export.Run(l.t.Context(), opts), "export")

	got := l.readBlocks(opts.Dir)
	for k := range got {
		if strings.Contains(k.name, ":window_") { // These are the aggregates of downsampled floats.
			delete(got, k)
		}
	}
	l.compare(view{name: "the export", isQuery: true, lacksStarts: true, lacksDeltas: true, hasResets: true, maxt: opts.End.UnixMilli()}, got)
}

// deleteSome deletes a time range from the middle of a few odd series, so that their chunks must be rewritten.
func (l *life) deleteSome() {
	odd := slices.DeleteFunc(keys(l.model, l.model), func(k key) bool { return k.isOrdinary() || len(l.model[k]) == 0 })
	for _, k := range odd {
		if k.group != wideGroup && !l.oneIn(len(odd)/8+1) {
			continue
		}

		// A cluster keeps the samples that are newer than the request.
		samples := l.model[k]
		first := l.IntN(len(samples))
		mint, maxt := samples[first].T, min(samples[min(first+l.IntN(3), len(samples)-1)].T, time.Now().UnixMilli())
		if mint > maxt {
			continue
		}

		selector := fmt.Sprintf("{__name__=%q,group=%q,id=%q}", k.name, k.group, k.id)
		l.delete(url.Values{"match[]": {selector}, "start": {seconds(mint)}, "end": {seconds(maxt)}})
		l.model[k] = slices.DeleteFunc(samples, func(s stored) bool { return s.T >= mint && s.T <= maxt })
	}

	if l.oneIn(2) {
		l.check()
		l.cleanTombstones()
	}
}

// deleteOdd leaves only the ordinary series.
func (l *life) deleteOdd() {
	l.delete(url.Values{"match[]": {fmt.Sprintf(`{group!="",group!~"%s.*"}`, ordinaryGroup)}})
	maps.DeleteFunc(l.model, func(k key, _ []stored) bool { return !k.isOrdinary() })
	l.checkChunks(l.anyNode())
	l.cleanTombstones()
}

func (l *life) delete(params url.Values) {
	l.succeed(l.anyNode(), request{path: "/api/v1/admin/tsdb/delete_series?" + params.Encode()})
}

func (l *life) cleanTombstones() {
	l.succeed(l.anyNode(), request{path: "/api/v1/admin/tsdb/clean_tombstones"})
}
