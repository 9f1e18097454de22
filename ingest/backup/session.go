package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/backup/archive"
	"github.com/barograph-db/barograph/ingest/catalog"
	"github.com/barograph-db/barograph/ingest/follow"
	"github.com/barograph-db/barograph/storage/series"
)

// protocol is the first version of the protocol whose nodes know the backup's replicated state.
const protocol = 7

var (
	errOlderNodes = errors.New("backups begin when all nodes run release 0.3.0 or later; some run an older one, or have not been seen since the start")
	// errDeposed marks errors after which another node may be writing the backup.
	errDeposed = errors.New("this node could not confirm that it leads the cluster")
)

// checkpoint is committed with the cursor: see docs/formats/backup.md.
type checkpoint struct {
	// Manifest is the key of the manifest that belongs to the cursor.
	Manifest string `json:"manifest,omitempty"`
	// Began is when the first backup was begun, and CompleteAt is that of the manifest.
	Began      int64 `json:"began"`
	CompleteAt int64 `json:"completeAt,omitempty"`
	// Epoch is that of the placement in the last round, or 0 if shards were being copied then.
	Epoch uint64 `json:"epoch,omitempty"`
}

// checkpointOf returns the checkpoint of a cursor. It is zero if there is none.
func checkpointOf(c follow.Cursor) (p checkpoint) {
	if json.Unmarshal(c.Checkpoint, &p) != nil {
		return checkpoint{}
	}
	return p
}

// session is the state of the leader. It lasts while no other node commits a cursor, and the destination stays the same.
type session struct {
	*Backup
	archive *archive.Archive

	committed follow.Cursor
	// cursor, checkpoint and contents are those of the next manifest. They always agree with each other.
	cursor     follow.Cursor
	checkpoint checkpoint
	contents   contents
	// last is the last manifest, and catalog is its catalog.
	last    archive.Manifest
	catalog *catalog.Catalog
	// lost has the times of lists that could not be read.
	lost []series.Span

	// todo is the cursor without what has been found unreadable since the round began, and failed has the nodes whose
	// tasks have failed since then.
	todo   follow.Cursor
	failed map[placement.NodeID]bool
	// uploaded counts the bytes since the round began.
	uploaded int64
	// warned is set if a loss of samples has been logged since then.
	warned bool
	// announced is set once a complete round has been logged.
	announced bool
}

// open begins a session.
func (b *Backup) open(ctx context.Context, d *destination) (*session, error) {
	s := &session{Backup: b, committed: b.opts.State.Cursor(), failed: map[placement.NodeID]bool{}}
	if s.committed.Number == 0 && !b.opts.Peers.AllSupport(protocol) { // After the first command, all nodes have read one.
		return nil, errOlderNodes
	}
	if d.err != nil {
		return nil, d.err
	}
	s.archive, s.cursor, s.checkpoint = archive.New(d.bucket, b.opts.ClusterID()), s.committed, checkpointOf(s.committed)
	if err := s.confirm(ctx); err != nil { // This node may not have applied the latest cursor yet.
		return nil, err
	}
	if e, ok := archive.ParseEntry(s.checkpoint.Manifest); ok {
		if err := s.load(ctx, e); !archive.IsLost(err) {
			return s, err
		}
		b.opts.Logger.Warn("The last backup is not in the bucket, or is corrupt; copying everything that the bucket lacks", "url", d.Bucket.String())
	}
	return s, s.start(ctx)
}

// start begins without a cursor. It builds on the newest manifest in the bucket, if there is one, or else writes an empty one.
func (s *session) start(ctx context.Context) error {
	entries, err := s.archive.Manifests(ctx)
	if err != nil {
		return err
	}
	s.cursor = follow.Cursor{}
	for _, e := range slices.Backward(entries) {
		err := s.load(ctx, e)
		if archive.IsLost(err) {
			continue
		}
		if err != nil {
			return err
		}
		// A standalone node that has lost its Raft log counts its deletions from the start again.
		newest := s.lastDeletion()
		if slices.ContainsFunc(slices.Collect(s.contents.overlapping(series.Always())), func(seg archive.Segment) bool { return seg.Deleted > newest }) ||
			slices.ContainsFunc(s.catalog.Deletions, func(d catalog.Deletion) bool { return d.Number > newest }) {
			break
		}
		s.checkpoint = checkpoint{Manifest: e.Key, Began: s.now(), CompleteAt: s.last.CompleteAt}
		return nil
	}
	s.contents, s.catalog, s.last, s.lost = contents{}, &catalog.Catalog{}, archive.Manifest{}, nil
	if len(entries) > 0 {
		s.last.Time = entries[len(entries)-1].Time
	}
	s.checkpoint = checkpoint{Began: s.now()}
	return s.commit(ctx, archive.Manifest{}, nil)
}

// load reads a manifest with its lists and its catalog.
func (s *session) load(ctx context.Context, e archive.Entry) error {
	m, err := s.archive.Manifest(ctx, e)
	if err != nil {
		return err
	}
	s.last, s.contents, s.lost = *m, contents{}, nil
	if s.catalog, err = s.archive.Catalog(ctx, m); archive.IsLost(err) {
		s.catalog, s.last.Catalog = &catalog.Catalog{}, archive.Ref{}
	} else if err != nil {
		return err
	}
	for _, d := range m.Days {
		segments, err := s.archive.Segments(ctx, d)
		switch {
		case archive.IsLost(err):
			s.opts.Logger.Warn("A list of the backup is missing or corrupt; copying its samples again", "err", err)
			s.lost = append(s.lost, d.Span())
		case err != nil:
			return err
		default:
			s.contents[d.Start] = &dayList{segments: segments, written: d}
		}
	}
	return nil
}

func (s *session) propose(ctx context.Context, c follow.Cursor) (err error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	c.Number = s.committed.Number
	c, err = c.Commit(ctx, func(ctx context.Context, command []byte) ([]byte, error) {
		return s.opts.Peers.Propose(ctx, StateName, command)
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errDeposed, err)
	}
	s.committed = c
	return nil
}

// confirm commits the same cursor again. That fails if another node has committed one since.
func (s *session) confirm(ctx context.Context) error { return s.propose(ctx, s.committed) }

// commit writes the lists that have changed, the catalog unless it is nil, and the manifest. Then it commits the cursor. m
// says how complete the backup is.
func (s *session) commit(ctx context.Context, m archive.Manifest, c *catalog.Catalog) (err error) {
	m.Name, m.Region, m.Software = s.opts.Name, s.opts.Region, version.Version
	for _, start := range slices.Sorted(maps.Keys(s.contents)) {
		l := s.contents[start]
		if l.written.List.Key == "" {
			d, err := s.archive.PutList(ctx, s.now(), start, l.segments)
			if err != nil {
				return err
			}
			l.written = d
			s.count(d.List.Size)
		}
		m.Days = append(m.Days, l.written)
	}
	if c != nil {
		if m.Catalog, err = s.archive.PutCatalog(ctx, s.now(), c, s.last.Catalog); err != nil {
			return fmt.Errorf("write the catalog: %w", err)
		}
		if m.Catalog != s.last.Catalog {
			s.count(m.Catalog.Size)
		}
		s.catalog, s.last.Catalog = c, m.Catalog
	}
	if err := s.confirm(ctx); err != nil {
		return err
	}
	m.Time = max(s.now(), s.last.Time+1)
	s.last.Time = m.Time // The manifest may be stored even if there is an error.
	e, size, err := s.archive.PutManifest(ctx, &m)
	if err != nil {
		return err
	}
	s.count(size)
	s.last, s.checkpoint.Manifest, s.checkpoint.CompleteAt = m, e.Key, m.CompleteAt
	if s.cursor.Checkpoint, err = json.Marshal(s.checkpoint); err != nil {
		return err
	}
	return s.propose(ctx, s.cursor)
}

// count counts an object that the leader has uploaded.
func (s *session) count(bytes int64) {
	s.uploaded += bytes
	s.metrics.uploaded.Add(float64(bytes))
}
