package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// The first byte of a key is the kind of the row.
const (
	aboutKey   = 'a' // version and owner
	writesKey  = 'b' // number of writes
	appliedKey = 'c' // the last applied entry, as of the last write to the log
	chunkKey   = 'd' // number of the snapshot, number of the chunk: the chunk
	stableKey  = 'k' // name: a value of Raft
	entryKey   = 'l' // index: entry of the log
	metaKey    = 'm' // number of the snapshot: its metadata
)

// store has the log, the stable values and the snapshot of this node.
type store struct {
	db      *pebble.DB
	opts    *Options
	failure *failure
	metrics *metrics
	check   func(snapshot []byte) error // called before it replaces the previous one
	// applied is the last entry that was applied to the states. It is saved with new entries. Every applied entry is
	// committed.
	applied atomic.Uint64

	// use is held shared while Pebble is used, so that close can wait.
	use struct {
		sync.RWMutex
		closed bool
	}
	// committing is held during a write, until the witness has its number.
	committing struct {
		sync.Mutex
		witness *witness
		writes  uint64
	}
	// writing is held while the log is written.
	writing sync.Mutex
	log     struct {
		sync.Mutex
		first, last uint64 // 0 if the log is empty
	}
	snapshots struct {
		sync.Mutex
		next   uint64 // number
		newest snapshot
	}
}

func openStore(o *Options, f *failure, m *metrics) (*store, error) {
	if err := errors.Join(o.FS.MkdirAll(o.Dir, 0o750), diskfull.SyncDir(o.FS, o.FS.PathDir(o.Dir))); err != nil {
		return nil, fmt.Errorf("open the Raft store: %w", err)
	}
	db, err := pebble.Open(o.FS.PathJoin(o.Dir, "store"), pebbleOptions(o.FS, o.Logger))
	if err != nil {
		return nil, fmt.Errorf("open the Raft store in %s: %w", o.Dir, damaged(err))
	}
	s := &store{db: db, opts: o, failure: f, metrics: m}
	if err := s.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("open the Raft store in %s: %w", o.Dir, damaged(err)), s.close())
	}
	return s, nil
}

// damaged adds ErrDamaged to errors of Pebble about corrupt data.
func damaged(err error) error {
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// load reads and checks all rows; there are few.
func (s *store) load() error {
	if err := s.loadWrites(); err != nil {
		return err
	}
	if err := s.loadAbout(); err != nil {
		return err
	}
	if err := s.beginAnew(); err != nil {
		return err
	}
	if err := s.loadSnapshot(); err != nil {
		return err
	}
	lastTerm, err := s.loadLog()
	if err != nil {
		return err
	}
	if err := s.dropCovered(); err != nil {
		return err
	}
	snap := s.snapshots.newest.meta
	if first := s.log.first; first > 1 && (snap == nil || snap.Index < first-1) {
		return fmt.Errorf("%w: the entries before %d are missing", ErrDamaged, first)
	}
	if snap != nil {
		lastTerm = max(lastTerm, snap.Term)
	}
	if err := s.loadApplied(); err != nil {
		return err
	}
	return s.restoreTerm(lastTerm)
}

// The names under which Raft stores its term, and that of its last vote.
const (
	termKey     = "CurrentTerm"
	voteTermKey = "LastVoteTerm"
)

// restoreTerm raises the current term to that of the last entry and of the last vote. In earlier releases a heartbeat of a
// deposed leader could set it back. Raising a term is always safe: the witness has shown that no write is lost, so the node
// still knows its vote.
func (s *store) restoreTerm(lastTerm uint64) error {
	voted, err := s.GetUint64([]byte(voteTermKey))
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	seen := max(lastTerm, voted)
	term, err := s.term()
	switch {
	case errors.Is(err, errNotFound) && seen == 0:
		return nil
	case errors.Is(err, errNotFound):
		return fmt.Errorf("%w: the current term is missing", ErrDamaged)
	case err != nil || term >= seen:
		return err
	}
	s.opts.Logger.Warn("The stored Raft term is older than the last entry or vote; raising it", "from", term, "to", seen)
	return s.SetUint64([]byte(termKey), seen)
}

// term returns Raft's current term.
func (s *store) term() (uint64, error) { return s.GetUint64([]byte(termKey)) }

// loadWrites checks that no write was lost.
func (s *store) loadWrites() (err error) {
	if s.committing.writes, err = s.number(writesKey); err != nil {
		return err
	}
	s.committing.witness, err = openWitness(s.opts.FS, s.opts.Dir, s.committing.writes)
	return err
}

// number reads a row with a number, and returns 0 if there is none.
func (s *store) number(key byte) (uint64, error) {
	v, err := s.get([]byte{key})
	switch {
	case errors.Is(err, errNotFound):
		return 0, nil
	case err != nil:
		return 0, err
	case len(v) != 8:
		return 0, fmt.Errorf("%w: a number of %d bytes", ErrDamaged, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// loadAbout checks that the store belongs to this node. It writes the node's ID into an empty store.
func (s *store) loadAbout() error {
	about := append([]byte{version}, s.opts.ID[:]...)
	got, err := s.get([]byte{aboutKey})
	switch {
	case errors.Is(err, errNotFound):
		return s.found(about)
	case err != nil:
		return err
	case len(got) == 0 || got[0] != version:
		return fmt.Errorf("version %d, not %d", got[:min(1, len(got))], version)
	case len(got) != len(about):
		return fmt.Errorf("%w: its owner has %d bytes", ErrDamaged, len(got))
	case !slices.Equal(got, about):
		return fmt.Errorf("it belongs to node %s, not to %s; if the file node-id was lost or changed, write the first ID into it",
			placement.NodeID(got[1:]), s.opts.ID)
	}
	return nil
}

func (s *store) found(about []byte) error {
	empty := true
	if err := s.scan(nil, nil, func(_, _ []byte) error { empty = false; return nil }); err != nil {
		return err
	}
	if !empty {
		return fmt.Errorf("%w: it has no owner", ErrDamaged)
	}
	b := s.db.NewBatch()
	return errors.Join(b.Set([]byte{aboutKey}, about, nil), s.commit(b))
}

func (s *store) loadApplied() error {
	applied, err := s.number(appliedKey)
	s.applied.Store(min(applied, s.log.last))
	return err
}

// close waits until Pebble is not used any more, and closes it.
func (s *store) close() error {
	s.use.Lock()
	defer s.use.Unlock()
	if s.use.closed {
		return nil
	}
	s.use.closed = true
	err := s.db.Close()
	if w := s.committing.witness; w != nil {
		err = errors.Join(err, w.close())
	}
	return err
}

// enter must be called before Pebble is used, and leave afterwards.
func (s *store) enter() error {
	s.use.RLock()
	if s.use.closed {
		s.use.RUnlock()
		return ErrClosed
	}
	return nil
}

func (s *store) leave() { s.use.RUnlock() }

// commit writes and syncs b, and has the witness count the write.
func (s *store) commit(b *pebble.Batch) error {
	s.committing.Lock()
	defer s.committing.Unlock()
	n := s.committing.writes + 1
	if err := b.Set([]byte{writesKey}, binary.BigEndian.AppendUint64(nil, n), nil); err != nil {
		return err
	}
	return s.attempt(func() error {
		w := s.committing.witness
		if err := w.create(s.opts.FS, s.opts.Dir); err != nil {
			return err
		}
		if err := b.Commit(pebble.Sync); err != nil {
			return err
		}
		s.committing.writes = n
		return errors.Join(w.set(n), b.Close())
	})
}

// write writes b without a sync. The next commit syncs it too.
func (s *store) write(b *pebble.Batch) error {
	return s.attempt(func() error {
		if err := b.Commit(pebble.NoSync); err != nil {
			return err
		}
		return b.Close()
	})
}

// attempt calls f to write. After an error it is unknown what is on disk, so no later write is tried.
func (s *store) attempt(f func() error) (err error) {
	if err := s.failure.get(); err != nil {
		return err
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	defer func() {
		if p := recover(); p != nil {
			f, ok := p.(fatal)
			if !ok {
				panic(p)
			}
			err = f.error
		}
		if err != nil {
			err = fmt.Errorf("write to the Raft store: %w", err)
			s.failure.fail(err)
		}
	}()
	return f()
}

// get returns a copy of a row, or errNotFound.
func (s *store) get(key []byte) ([]byte, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	v, closer, err := s.db.Get(key)
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		return nil, errNotFound
	case err != nil:
		return nil, damaged(err)
	}
	return append([]byte{}, v...), closer.Close()
}

// scan calls f for each row in a range of keys. f must not keep a reference to key or value.
func (s *store) scan(from, to []byte, f func(key, value []byte) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return damaged(err)
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var v []byte
		if v, err = it.ValueAndErr(); err == nil {
			err = f(it.Key(), v)
		}
	}
	return damaged(errors.Join(err, it.Error(), it.Close()))
}

func numberKey(kind byte, n uint64) []byte { return binary.BigEndian.AppendUint64([]byte{kind}, n) }

// keyNumber returns the number in a key that numberKey has made.
func keyNumber(key []byte) (uint64, error) {
	if len(key) != 9 {
		return 0, fmt.Errorf("%w: key %x", ErrDamaged, key)
	}
	return binary.BigEndian.Uint64(key[1:]), nil
}

// halting is the store for Raft. Raft panics if it can't save its term or vote, or can't read its log. To prevent that,
// the calling goroutine ends here, and failure stops the group.
type halting struct{ *store }

func (h halting) halt(err error) {
	h.failure.fail(err)
	runtime.Goexit()
}

func (h halting) Set(key, value []byte) error {
	if err := h.store.Set(key, value); err != nil {
		h.halt(err)
	}
	return nil
}

func (h halting) SetUint64(key []byte, value uint64) error {
	if err := h.store.SetUint64(key, value); err != nil {
		h.halt(err)
	}
	return nil
}

func (h halting) GetLog(index uint64, l *raft.Log) error {
	err := h.store.GetLog(index, l)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		h.halt(err)
	}
	return err
}
