package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/bench/internal/aged"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
)

// agedRun has the settings of the command "aged".
type agedRun struct {
	history            aged.History
	parts              string
	shards             int
	memory, queryBytes string
	timeout            time.Duration
	queries            agedQueryRun
}

// agedStore is the data directory of a standalone node with a long history. Measurements run on copies of it.
type agedStore struct {
	agedRun
	target target
	dir    string
	// bytes and partCount describe its parts, and digests has a digest for each shard.
	bytes, partCount float64
	digests          []series.Digest
}

// agedParts are the measurements on an aged store. Each prints its results.
var agedParts = map[string]func(*agedNodes, context.Context) error{
	"move": (*agedNodes).measureMove, "repair": (*agedNodes).measureRepair, "standby": (*agedNodes).measureStandby,
	"active": (*agedNodes).measureActiveSite, "backup": (*agedNodes).measureBackup, "restore": (*agedNodes).measureRestore,
	"export": (*agedNodes).measureExport, "drill": (*agedNodes).runDrill,
}

// runAged builds a store, unless an earlier run has, and runs the measurements. It goes on after one has failed.
func (c *config) runAged(ctx context.Context, out io.Writer, r agedRun) error {
	r.history.End, r.history.Seed = time.Now().Truncate(oneDay).UnixMilli(), c.seed
	if r.parts == "queries" {
		return c.runAgedQueries(ctx, out, r)
	}

	r.memory = cmp.Or(r.memory, "1GiB")
	parts := strings.FieldsFunc(r.parts, func(c rune) bool { return c == ',' })
	if err := r.validate(parts); err != nil {
		return err
	}

	store, err := c.openAgedStore(ctx, r, c.targets[0], "aged")
	if err != nil {
		return err
	}
	if err := store.withNodes(ctx, io.Discard, "describe", (*agedNodes).describe); err != nil {
		return fmt.Errorf("describe the store: %w", err)
	}
	fmt.Fprintf(out, "barograph %s\n%d days with %d series, retention %s: %s MB in %.0f parts.\n\n",
		version(ctx, store.target), r.history.Days, r.history.Series(), r.history.Retention(), figure(store.bytes/1e6), store.partCount)
	if slices.ContainsFunc(parts, func(part string) bool { return part != "drill" }) {
		fmt.Fprint(out, copyTableHeader)
	}

	var failures []error
	for _, part := range parts {
		progress("%s", part)
		if err := store.withNodes(ctx, out, part, agedParts[part]); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", part, err))
		}
	}
	if len(failures) > 0 && time.Since(time.UnixMilli(r.history.End)) > oneDay {
		failures = append(failures, errors.New("the run has crossed midnight (UTC), at which nodes downsample another day; repeat it"))
	}
	return errors.Join(failures...)
}

func (r agedRun) validate(parts []string) error {
	for _, part := range parts {
		if agedParts[part] == nil {
			return fmt.Errorf("invalid part %q: must be move, repair, standby, active, backup, restore, export or drill, or else queries alone", part)
		}
	}
	if bits.OnesCount(uint(r.shards)) != 1 {
		return fmt.Errorf("invalid number of shards %d: must be a power of two", r.shards)
	}
	return r.history.Validate()
}

// openAgedStore returns the store of a target, which it builds unless an earlier run has. Its directory begins with name.
func (c *config) openAgedStore(ctx context.Context, r agedRun, t target, name string) (*agedStore, error) {
	key := sha256.Sum256(fmt.Append(nil, r.history))
	dir, err := filepath.Abs(filepath.Join(c.dir, fmt.Sprintf("%s-%x", name, key[:4])))
	if err != nil {
		return nil, err
	}
	store := &agedStore{agedRun: r, target: t, dir: dir}

	build := (*agedNodes).build
	if !t.isBarograph() {
		build = (*agedNodes).buildVictoria
	}
	if _, err := os.Stat(dir); err != nil {
		if err := store.withNodes(ctx, io.Discard, "build", build); err != nil {
			return nil, fmt.Errorf("build the store: %w", err)
		}
	}
	progress("the store is in %s", dir)
	return store, nil
}

// build imports the history into a new node, whose directory then becomes the store.
func (a *agedNodes) build(ctx context.Context) error {
	progress("generating %d series", a.history.Series())
	s, err := a.start(ctx, "builder", "")
	if err != nil {
		return err
	}

	// One period is generated while the node stores another.
	g, importCtx := errgroup.WithContext(ctx)
	g.SetLimit(2)
	for _, period := range a.history.Periods() {
		g.Go(func() error {
			if err := importCtx.Err(); err != nil {
				return err
			}
			return a.history.Bundles(period, func(body []byte) error { return s.importBundle(importCtx, body) })
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}

	progress("merging")
	if err := s.mergeParts(ctx); err != nil {
		return err
	}
	s.stop()
	return os.Rename(s.dir, a.dir)
}

// describe sets the size and the digests of the store.
func (a *agedNodes) describe(ctx context.Context) error {
	s, err := a.startSource(ctx, "")
	if err != nil {
		return err
	}
	m, err := s.metrics(ctx)
	if err != nil {
		return err
	}
	a.bytes, a.partCount = m["barograph_storage_parts_bytes"], m["barograph_storage_parts"]
	a.digests, err = a.digestsOf(ctx, s)
	return err
}

// importBundle sends a bundle, and repeats that while the node is busy.
func (s *server) importBundle(ctx context.Context, body []byte) error {
	for {
		code, err := s.postBody(ctx, "/api/v1/import/chunks", body)
		busy := code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable
		if !busy || !pause(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// postBody returns an error unless the status is 2xx.
func (s *server) postBody(ctx context.Context, path string, body []byte) (code int, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.addr+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: status %d: %.300s", path, resp.StatusCode, text)
	}
	return resp.StatusCode, err
}

// mergeParts has the node do at once what its maintenance would do in the next hours.
func (s *server) mergeParts(ctx context.Context) error {
	for _, step := range []string{"flush", "downsample", "seal"} {
		if err := post(ctx, "http://"+s.addr+"/api/v1/admin/storage/"+step); err != nil {
			return err
		}
	}
	return nil
}

// digestsOf returns a digest of the history for each shard. It reads a snapshot, since a query might get its samples from other
// replicas.
func (a *agedStore) digestsOf(ctx context.Context, s *server) (_ []series.Digest, err error) {
	if err := post(ctx, "http://"+s.addr+"/api/v1/admin/tsdb/snapshot"); err != nil {
		return nil, err
	}
	snapshots, err := filepath.Glob(filepath.Join(s.dir, "snapshots", "*"))
	if err != nil || len(snapshots) != 1 {
		return nil, errors.Join(err, fmt.Errorf("%s has %d snapshots instead of one", s.dir, len(snapshots)))
	}
	db, err := storage.Open(snapshots[0], storage.Options{Retention: time.Duration(a.history.Days+2) * oneDay})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close(), os.RemoveAll(snapshots[0])) }()

	shards := &series.ShardSet{Bits: uint8(bits.TrailingZeros(uint(a.shards)))}
	for shard := range a.shards {
		shards.Add(series.Shard(shard))
	}
	total := make([]series.Digest, a.shards)
	for _, period := range a.history.Periods() {
		digests, err := db.Digests(ctx, series.DigestQuery{Shards: shards, Mint: period.Mint, Maxt: period.Maxt, Slot: period.Maxt - period.Mint + 1})
		if err != nil {
			return nil, err
		}
		for shard, d := range digests {
			total[shard].Add(d)
		}
	}
	return total, nil
}

// verify returns an error unless a node has exactly the history of the store in at least this many shards.
func (a *agedStore) verify(ctx context.Context, s *server, shards int) error {
	digests, err := a.digestsOf(ctx, s)
	if err != nil {
		return fmt.Errorf("compute the digests of %s: %w", s.name, err)
	}
	equal := 0
	for shard, d := range digests {
		if d == a.digests[shard] {
			equal++
		}
	}
	if equal < shards {
		return fmt.Errorf("%s has the original samples in only %d of its %d shards", s.name, equal, shards)
	}
	return nil
}
