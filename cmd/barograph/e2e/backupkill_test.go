//go:build !race

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/bucket/buckettest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The command, a node, the leader and the S3 server are killed during backups, and then during restores. Finally an object
// is corrupted.
func TestBackupWithKills(t *testing.T) {
	testenv.Long(t)
	beside(t)
	k := &killer{t: t, rng: backupRand(t), s3: buckettest.Garage(t)}
	k.bucket = k.proxy(k.s3.Config("prod"))
	begin := time.Now()

	r := planRegion(t, 3, backupRetention)
	r.configure(backupConfig(k.bucket))
	r.start()
	stop := r.load()
	const lastDay = (historyDays - 1) * samplesPerDay
	r.writeHistory(begin, 0, lastDay)
	r.downsample()
	// Each interrupted backup has its own part of the last day to upload, so that no later write makes up for a loss.
	victims := k.victims()
	for i, victim := range victims {
		r.writeHistory(begin, lastDay+i*samplesPerDay/len(victims), lastDay+(i+1)*samplesPerDay/len(victims))
		_ = k.interrupt(r, victim, 4, "backup", "now") // It may fail.
	}
	stop()
	end := time.Now()
	r.backUp(k.bucket)
	comparisons := r.randomComparisons(k.rng, end)
	var parts []*comparison
	for instance := range historyInstances {
		parts = append(parts, dump(t, r.nodes[0], fmt.Sprintf(`{__name__=~"requests_total|temperature",instance="%d"}`, instance), end))
	}
	s, err := r.status(r.nodes[0])
	require.NoError(t, err)
	r.killAll()
	t.Logf("backed up after %s", time.Since(begin).Round(time.Second))

	b := buckettest.Open(t, k.bucket)
	a := archive.New(b, s.ClusterID)
	objects := namedObjects(t, a)
	from := "--from=" + k.bucket.URL
	mustRun(t, k.bucket, "backup", "check", from)

	// Each interrupted restore has series of its own, so that an earlier one has not done its work.
	target := newTarget(t, 3)
	for i, victim := range k.victims() {
		instance := i % historyInstances
		if i > 0 && instance == 0 {
			target.killAll()
			target = newTarget(t, 3)
		}
		if k.interrupt(target, victim, len(objects), "restore", from, fmt.Sprintf(`--match={instance="%d"}`, instance)) == nil {
			for _, n := range target.nodes { // It has claimed success.
				parts[instance].check(t, n)
			}
		}
	}
	mustRun(t, k.bucket, "restore", from, "--url=http://"+target.nodes[0].web)
	target.answersAlike(comparisons)
	target.killAll()
	t.Logf("restored after %s", time.Since(begin).Round(time.Second))

	// Only the history is certain to have objects whose loss the dump shows.
	objects = slices.DeleteFunc(objects, func(o archive.Object) bool { return o.Maxt >= begin.Add(-time.Hour).UnixMilli() })
	checkFlippedBit(t, k, b, a, objects[k.rng.IntN(len(objects))], comparisons[0])
}

// namedObjects requires that every object exists that any manifest names, and returns the data objects of the newest one.
func namedObjects(t *testing.T, a *archive.Archive) (newest []archive.Object) {
	t.Helper()
	entries, err := a.Manifests(t.Context())
	require.NoError(t, err)
	require.Greater(t, len(entries), 1)
	keys, err := a.Keys(t.Context())
	require.NoError(t, err)
	lists := map[string][]archive.Segment{}
	for _, e := range entries {
		m, err := a.Manifest(t.Context(), e)
		require.NoError(t, err)
		require.True(t, keys[m.Catalog.Key] || m.Catalog.Key == "" && !m.Complete, "%s names %s", e.Key, m.Catalog.Key)
		newest = nil
		for _, d := range m.Days {
			if lists[d.List.Key] == nil {
				lists[d.List.Key], err = a.Segments(t.Context(), d)
				require.NoError(t, err, e.Key)
			}
			for _, s := range lists[d.List.Key] {
				for _, o := range s.Objects {
					require.True(t, keys[o.Key], "%s names %s", e.Key, o.Key)
					newest = append(newest, o)
				}
			}
		}
	}
	slices.SortFunc(newest, func(a, b archive.Object) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(newest, func(a, b archive.Object) bool { return a.Key == b.Key })
}

// checkFlippedBit corrupts an object. The commands must name it and no other, and a restore may lack only its samples.
func checkFlippedBit(t *testing.T, k *killer, b bucket.Bucket, a *archive.Archive, o archive.Object, all *comparison) {
	t.Helper()
	contents, err := a.Series(t.Context(), o, nil)
	require.NoError(t, err)
	data, err := a.Get(t.Context(), o.Ref)
	require.NoError(t, err)
	data[k.rng.IntN(len(data))] ^= 1 << k.rng.IntN(8)
	require.NoError(t, b.Put(t.Context(), a.Path(o.Key), data))

	n := newTarget(t, 1).nodes[0]
	for _, args := range [][]string{{"backup", "check"}, {"restore", "--url=http://" + n.web}} {
		out, err := tryRun(t, k.bucket, append(args, "--from="+k.bucket.URL)...)
		t.Log(out)
		require.Error(t, err, args)
		require.Contains(t, out, path.Base(o.Key))
		require.NotContains(t, strings.ReplaceAll(out, path.Base(o.Key), ""), ".bundle")
	}

	inObject := map[string]bool{}
	for _, s := range contents {
		metric := model.Metric{}
		for name, value := range s.Labels.All() {
			metric[model.LabelName(name)] = model.LabelValue(value)
		}
		inObject[metric.String()] = true
	}
	outside := func(v model.Value) (rest model.Matrix) {
		for _, s := range v.(model.Matrix) {
			rest = append(rest, &model.SampleStream{Metric: s.Metric, Values: slices.DeleteFunc(slices.Clone(s.Values), func(p model.SamplePair) bool {
				return inObject[s.Metric.String()] && o.Mint <= int64(p.Timestamp) && int64(p.Timestamp) <= o.Maxt
			})})
		}
		return rest
	}
	same(t, outside(all.want), outside(all.run(t, n)))
}

// killer kills processes in the middle of transfers. It counts the requests for data objects on their way to the S3 server,
// because a delay alone would mostly end when nothing is going on.
type killer struct {
	t      *testing.T
	rng    *rand.Rand
	s3     *buckettest.Server
	bucket bucket.Config // through the proxy
	trap   atomic.Pointer[trap]
}

// trap holds up a request, and all later ones, until release is closed.
type trap struct {
	left            atomic.Int64 // requests until it springs
	sprung, release chan struct{}
}

// proxy returns the location of a bucket behind a proxy that sets off the traps.
func (k *killer) proxy(c bucket.Config) bucket.Config {
	server, err := url.Parse(c.Endpoint)
	require.NoError(k.t, err)
	proxy := &httputil.ReverseProxy{
		Transport:    &http.Transport{DisableKeepAlives: true},
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = server.Scheme, server.Host }, // The signed Host header stays.
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:     log.New(io.Discard, "", 0),
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if trap := k.trap.Load(); trap != nil && strings.Contains(r.URL.Path, "/data/") {
			if left := trap.left.Add(-1); left <= 0 {
				if left == 0 {
					close(trap.sprung)
				}
				select {
				case <-trap.release:
				case <-k.t.Context().Done():
				}
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	k.t.Cleanup(s.Close)
	c.Endpoint = s.URL
	return c
}

// victims returns whom to kill, in a random order.
func (k *killer) victims() []string {
	all := []string{"command", "node", "leader", "S3"}
	if *backupFull {
		all = slices.Repeat(all, 4)
	}
	k.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// interrupt runs a command against a cluster, and kills the victim at a random one of the next requests for data objects. It
// starts the victim again, unless that is the command, and returns the command's result.
func (k *killer) interrupt(r *region, victim string, requests int, args ...string) error {
	t := k.t
	t.Helper()
	node := r.nodes[r.leader()]
	if victim != "leader" {
		node = r.nodes[(slices.Index(r.nodes, node)+1+k.rng.IntN(len(r.nodes)-1))%len(r.nodes)]
	}
	trap := &trap{sprung: make(chan struct{}), release: make(chan struct{})}
	trap.left.Store(1 + k.rng.Int64N(int64(requests)))
	k.trap.Store(trap)

	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	var out strings.Builder
	cmd := bucketCommand(ctx, k.bucket, append(args, "--url=http://"+r.nodes[k.rng.IntN(len(r.nodes))].web)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	command := adopt(t, cmd)
	select {
	case <-trap.sprung:
	case <-ctx.Done():
		command.kill()
		t.Fatalf("%s transfers too few objects: %s", args, out.String())
	}
	// Half of the victims die with the request held up, and the others while it is under way.
	delay := time.Duration(k.rng.IntN(2)*k.rng.IntN(20_000)) * time.Microsecond
	release := sync.OnceFunc(func() { close(trap.release) })
	if delay > 0 {
		release()
		time.Sleep(delay)
	}
	switch victim {
	case "command":
		command.kill()
		release()
	case "S3":
		k.s3.Kill()
		release()
		k.s3.Restart()
	default:
		node.kill()
		release()
		r.launch(node)
		r.ready(node)
	}
	<-command.done
	require.NoError(t, ctx.Err(), "%s hangs after the %s was killed: %s", args, victim, out.String())
	t.Logf("killed the %s during %s: %s", victim, args[0], cmd.ProcessState)
	if !cmd.ProcessState.Success() {
		return errors.New(out.String())
	}
	return nil
}

// leader returns the index of the Raft leader.
func (r *region) leader() (index int) {
	r.t.Helper()
	eventually(r.t, time.Minute, "there is a leader", func() bool {
		index = slices.IndexFunc(r.nodes, func(n *regionNode) bool {
			s, err := r.status(n)
			return err == nil && s.Leader != "" && s.Leader == s.Self
		})
		return index >= 0
	})
	return index
}
