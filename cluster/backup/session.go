package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	// errDeposed marks errors after which another node may be writing the backup.
	errDeposed = errors.New("this node could not confirm that it writes the backup")
	// errVanished marks errors that last until the bucket is repaired, or the operator starts over.
	errVanished = errors.New("earlier backups have vanished")
)

// vanishedError returns errVanished with its cause. It does not wrap that, since a new session would not help.
func vanishedError(cause string) error {
	return fmt.Errorf("%w: %s; bring them back, or run barograph backup now --start-over to go on without them", errVanished, cause)
}

// session is the state of the writer. It lasts while no other node commits a cursor, and the destination stays the same.
type session struct {
	*Backup
	archive  *archive.Archive
	location string

	committed feed.Checkpointed
	// cursor, checkpoint and contents are those of the next manifest. They always agree with each other.
	cursor     feed.Cursor
	checkpoint checkpoint
	contents   contents
	// last is the last manifest, and catalog is its catalog. branch is the ID of its branch, if the history has forked.
	last    archive.Manifest
	catalog *catalog.Catalog
	branch  string
	// lost has the times that must be copied again, because the bucket has lost objects.
	lost []series.Span
	// lostDays are those whose lists could not be read. Manifests name them until their samples have been copied again.
	lostDays []archive.Day
	// missing has the keys of the data objects that the bucket lacked when it was last listed, at the time audited.
	missing map[string]bool
	audited time.Time
	// trusted has the segments that were read since a node last lost its change log, by the keys of their first objects.
	trusted map[string]bool
	// unshared has the nodes that did not see the backup in their last task.
	unshared map[placement.NodeID]bool

	// todo is the cursor without what has been found unreadable since the round began, and failed has the nodes whose
	// tasks have failed since then.
	todo   feed.Cursor
	failed map[placement.NodeID]bool
	// uploaded counts the bytes since the round began.
	uploaded int64
	// warned is set if a loss of samples has been logged since then.
	warned bool
	// repeats counts how often tasks have been repeated because of a deletion since then.
	repeats int
	// announced is set once a complete round has been logged.
	announced bool
}

// open begins a session.
func (b *Backup) open(ctx context.Context, d *destination, startOver bool) (*session, error) {
	s := &session{
		Backup: b, location: d.Bucket.String(), committed: b.opts.State.Cursor(), contents: contents{}, catalog: &catalog.Catalog{},
		trusted: map[string]bool{}, unshared: map[placement.NodeID]bool{}, failed: map[placement.NodeID]bool{},
	}
	if d.err != nil {
		return nil, d.err
	}
	s.archive, s.cursor, s.checkpoint = d.archive(b.opts.ClusterID()), s.committed.Cursor, checkpointOf(s.committed)
	// Committing the same cursor again fails if this node has not applied the latest one yet.
	if err := s.propose(ctx, s.committed.Cursor, s.checkpoint); err != nil {
		return nil, err
	}
	h, err := s.manifests(ctx)
	if err != nil {
		return nil, err
	}
	if s.checkpoint.Keep.InForce == 0 {
		s.checkpoint.Keep = inferKeep(h, s.election().keep, s.now())
	}
	branches, err := s.archive.Branches(ctx, h)
	if err != nil {
		return nil, err
	}
	from, origin := s.checkpoint.resume(h, branches, circumstances{location: s.location, writing: b.writing, startOver: startOver})
	switch origin {
	case vanished:
		return nil, vanishedError(s.location + " lacks " + s.archive.Path(from.Key))
	case empty:
		return s, s.start(ctx, d.bucket)
	}
	intact, err := s.loadLine(ctx, h.Line(from), startOver)
	if err != nil {
		return nil, err
	}
	if origin == adopted || !intact {
		return s, s.adopt(ctx, from, h.Line(from, s.last.Foreign...).Latest())
	}
	s.checkpoint.Manifest = from.Key
	return s, nil
}

// start writes an empty manifest into a location without backups. Only this may create the cluster's directory.
func (s *session) start(ctx context.Context, b bucket.Bucket) error {
	defer func(existing *archive.Archive) { s.archive = existing }(s.archive)
	s.archive, s.cursor, s.checkpoint = archive.New(b, s.archive.Cluster()), feed.Cursor{}, checkpoint{
		Began: s.now(), Settings: s.checkpoint.Settings, Keep: s.checkpoint.Keep,
	}
	return s.commit(ctx, archive.Manifest{}, nil, false)
}

// adopt commits a cursor from which everything is compared with the contents that have been loaded. latest is the latest time
// of the manifest and its predecessors.
func (s *session) adopt(ctx context.Context, e archive.Entry, latest int64) error {
	s.opts.Logger.Warn("This cluster does not remember the newest backup, perhaps because it was rolled back; comparing all samples, "+
		"and keeping those that it lacks. Restore with --as-of to get back lost rule groups and silences",
		"url", s.location, "manifest", e.Key, "as_of", time.UnixMilli(e.Time).UTC().Format(time.RFC3339Nano))
	last := s.lastDeletion()
	s.cursor, s.checkpoint = feed.Cursor{}, checkpoint{
		Manifest: e.Key, Location: s.location, Began: s.now(), CompleteAt: s.last.CompleteAt, Reached: s.checkpoint.Reached,
		Renumbering: s.contents.renumber(s.catalog.Deletions, s.opts.Changes.Deletions.All(), last, latest),
		Settings:    s.checkpoint.Settings, Keep: s.checkpoint.Keep,
	}
	return s.propose(ctx, s.cursor, s.checkpoint)
}

// loadLine loads the last manifest of a line. If that is lost and the operator starts over, it loads the newest one that can be
// read, if any, and returns false.
func (s *session) loadLine(ctx context.Context, line archive.History, startOver bool) (intact bool, _ error) {
	for i, e := range slices.Backward(line) {
		m, err := s.archive.Manifest(ctx, e)
		switch {
		case err == nil:
			return i == len(line)-1, s.load(ctx, m)
		case !archive.IsLost(err):
			return false, err
		case !startOver:
			return false, vanishedError(err.Error())
		}
	}
	return false, nil
}

// load reads the catalog and the lists of a manifest.
func (s *session) load(ctx context.Context, m *archive.Manifest) (err error) {
	s.last = *m
	if s.catalog, err = s.archive.Catalog(ctx, m); archive.IsLost(err) {
		s.catalog, s.last.Catalog = &catalog.Catalog{}, archive.Ref{}
	} else if err != nil {
		return err
	}
	for _, d := range m.Days {
		switch segments, err := s.archive.Segments(ctx, d); {
		case err == nil && s.contents[d.Start] != nil: // A lost list is back.
			s.contents.add(segments)
		case err == nil:
			s.contents[d.Start] = &dayList{segments: segments, written: d}
		case !archive.IsLost(err):
			return err
		default:
			s.opts.Logger.Warn("A list of the backup is missing or corrupt; copying its samples again", "err", err)
			s.lost, s.lostDays = append(s.lost, d.Span()), append(s.lostDays, d)
		}
	}
	return nil
}

// propose commits a cursor with a checkpoint. That fails if another node has committed one since this session's last.
func (s *session) propose(ctx context.Context, c feed.Cursor, p checkpoint) (err error) {
	next := feed.Checkpointed{Cursor: c}
	if next.Checkpoint, err = json.Marshal(p); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	next.Number = s.committed.Number + 1
	if err := s.opts.State.Commit(ctx, s.opts.Peers.Propose, next); err != nil {
		return fmt.Errorf("%w: %w", errDeposed, err)
	}
	s.committed = next
	return nil
}

// commit writes the lists that have changed, the catalog unless it is nil, and the manifest. Then it commits the cursor. m
// says how complete the backup is. If resolve is set, the manifest closes all other branches.
func (s *session) commit(ctx context.Context, m archive.Manifest, c *catalog.Catalog, resolve bool) (err error) {
	m.Name, m.Region, m.Software, m.Retention = s.opts.Name, s.opts.Region, version.Version, s.opts.Retention().Longest.Milliseconds()
	m.RetentionRules = s.opts.Expired().Current().Rules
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
	m.Days = append(m.Days, s.lostDays...)
	slices.SortStableFunc(m.Days, func(a, b archive.Day) int { return cmp.Compare(a.Start, b.Start) })
	if c != nil {
		if m.Catalog, err = s.archive.PutCatalog(ctx, s.now(), c, s.last.Catalog); err != nil {
			return fmt.Errorf("write the catalog: %w", err)
		}
		if m.Catalog != s.last.Catalog {
			s.count(m.Catalog.Size)
		}
		s.catalog, s.last.Catalog = c, m.Catalog
	}
	e, err := s.putManifest(ctx, &m, resolve)
	if err != nil {
		return err
	}
	s.last, s.writing = m, true
	p := &s.checkpoint
	p.Manifest, p.Location, p.Pending, p.CompleteAt = e.Key, s.location, nil, m.CompleteAt
	p.Forked, p.Loss, p.Unshared = m.Forked, s.loss(), len(s.unshared)
	p.Partial = !m.Coverage.Complete()
	return s.propose(ctx, s.cursor, *p)
}

// putManifest adds a manifest to the history. It commits the key first. So a deposed writer writes none, and the next writer
// recognizes one whose cursor was never committed.
func (s *session) putManifest(ctx context.Context, m *archive.Manifest, resolve bool) (archive.Entry, error) {
	h, err := s.manifests(ctx)
	if err != nil {
		return archive.Entry{}, err
	}
	p := checkpointOf(s.committed)
	parent, found := checkpoint{Manifest: s.checkpoint.Manifest, Pending: p.Pending}.own(h)
	if found {
		p.Manifest = parent.Key
	} else if s.checkpoint.Manifest != "" {
		return parent, fmt.Errorf("%s: %w", s.archive.Path(parent.Key), bucket.ErrNotFound)
	}
	m.Time = s.now()
	p.link(m, h, parent, resolve)
	if last := h.Last(); last.Number == 0 {
		if err := s.archive.PutMarker(ctx, max(m.Time-1, last.Time+1)); err != nil {
			return parent, err
		}
	} else if found {
		m.Foreign = h.Foreign(h.Line(parent, s.last.Foreign...))
	}
	e, size, err := s.archive.PutManifest(ctx, m, func(e archive.Entry) error {
		p.Pending = append(p.Pending[max(len(p.Pending)+1-maxPending, 0):], e.Key)
		return s.propose(ctx, s.committed.Cursor, p)
	})
	if err != nil {
		return e, err
	}
	if s.count(size); m.Forked {
		branches := append(h, e).Branches()
		s.branch = branches[len(branches)-1].ID
	}
	return e, nil
}

// loss returns the range of the samples that the cluster has lost, although it should still have them, or nil.
func (s *session) loss() *archive.Range {
	return s.contents.loss(s.now() - s.opts.Retention().Longest.Milliseconds())
}

// count counts an object that the writer has uploaded.
func (s *session) count(bytes int64) {
	s.uploaded += bytes
	s.metrics.uploaded.Add(float64(bytes))
}

// deletions returns the cluster's deletions with the backup's numbers, and the number of the last one.
func (s *session) deletions() (recent []catalog.Deletion, last uint64) {
	r := s.checkpoint.Renumbering
	last = s.lastDeletion() + r.Offset
	return r.apply(s.opts.Changes.Deletions.All()), last
}
