package storage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// A damaged part fails every read of its time range. If its samples can be fetched from elsewhere, the caller quarantines it
// with SetAside: it is no longer read or sealed. It stays on disk, since it may have the last copy of some samples, until
// the caller has replaced them and drops it. The quarantine does not survive a restart; the caller has to remember it.

// quarantine has the damaged parts that were taken out of use.
type quarantine struct {
	mu    sync.Mutex
	parts map[string]*part
}

// Created reports whether Open created a new store. The log may have existed before.
func (db *DB) Created() bool { return db.created }

// damaged reports a damaged part.
func (db *DB) damaged(m block.Meta, err error) {
	if f := db.opts.Events.Damaged; f != nil {
		f(integrity.Damage{Part: m.Part.String(), Mint: m.MinT, Maxt: m.MaxT, Err: err})
	}
}

// unreadable quarantines the parts that List could not read. Whether they hold a slot, a day or a month is unknown.
func (db *DB) unreadable(err error) {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return
	}
	for _, err := range joined.Unwrap() {
		var bad *block.HeaderError
		if !errors.As(err, &bad) || !errors.Is(err, block.ErrCorrupt) {
			continue
		}
		start := floor(bad.Part.Start, dayMillis)
		m := block.Meta{Part: bad.Part, MinT: start, MaxT: start + dayMillis - 1}
		if bad.Part.Tier != keys.Raw && start == monthOf(start) {
			m.MaxT = monthEnd(start) - 1
		}
		if bad.Part.Tier != keys.D1 { // Windows of a day only repeat another part.
			db.lostParts = append(db.lostParts, db.newLostPart(m))
		}
		db.parts.nextSeq = max(db.parts.nextSeq, bad.Part.Seq+1) // A restore of its day must not reuse its keys.
		db.quarantinePart(db.newPart(m))
		db.damaged(m, err)
	}
}

func (db *DB) quarantinePart(p *part) {
	db.quarantine.mu.Lock()
	defer db.quarantine.mu.Unlock()
	if db.quarantine.parts == nil {
		db.quarantine.parts = map[string]*part{}
	}
	db.quarantine.parts[p.Meta().Part.String()] = p
}

// SetAside quarantines a part named by Events.Damaged. It is no error if the part no longer exists.
func (db *DB) SetAside(name string) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	for _, p := range db.parts.snapshot() {
		if p.Meta().Part.String() == name {
			db.rewriter.abandonReaderOf(p)
			end := db.beginRewrite(p.span())
			db.quarantinePart(p)
			db.parts.replace([]*part{p})
			db.changes.Add(p.span())
			end()
		}
	}
	return nil
}

// DropAside deletes a quarantined part from disk.
func (db *DB) DropAside(ctx context.Context, name string) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	db.quarantine.mu.Lock()
	p := db.quarantine.parts[name]
	delete(db.quarantine.parts, name)
	db.quarantine.mu.Unlock()
	if p == nil {
		return nil
	}
	if err := db.checkpointer.settleLog(ctx, []*part{p}); err != nil {
		db.quarantinePart(p)
		return fmt.Errorf("drop damaged part %s: %w", name, err)
	}
	db.supersede([]*part{p})
	return db.obsolete.dropAll(ctx)
}

func (db *DB) newLostPart(m block.Meta) integrity.LostPart {
	return integrity.LostPart{
		Name: m.Part.String(), Span: series.Span{Mint: m.MinT, Maxt: m.MaxT},
		Acknowledgement: db.path(fmt.Sprintf("acknowledged-%s-%d-%d", m.Part.Tier, m.Part.Start, m.Part.Seq)),
	}
}

// LostParts returns the parts that Open could not read, unless they have expired or their loss is acknowledged. A caller that can
// repair them uses Events.Damaged instead.
func (db *DB) LostParts() (lost []integrity.LostPart) {
	for _, p := range db.lostParts {
		if p.Span.Maxt < db.KeptFrom(time.Now()) {
			continue
		}
		if _, err := db.opts.FS.Stat(p.Acknowledgement); err != nil {
			lost = append(lost, p)
		}
	}
	return lost
}

// AcknowledgeLostParts ends the reports of LostParts, also after a restart.
func (db *DB) AcknowledgeLostParts() (err error) {
	for _, p := range db.LostParts() {
		err = errors.Join(err, writeSideFile(db.opts.FS, p.Acknowledgement, 0))
	}
	return err
}
