package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/series"
)

// LostPart is a part with a corrupt header. It stays on disk, but reads neither find its samples nor fail.
type LostPart struct {
	Name string
	// Span is the day or the month that it may have had.
	Span series.Span
	// Acknowledgement is the path of a file. The loss is reported until that exists, whatever it contains.
	Acknowledgement string
}

func (db *DB) newLostPart(m block.Meta) LostPart {
	return LostPart{
		Name: m.Part.String(), Span: series.Span{Mint: m.MinT, Maxt: m.MaxT},
		Acknowledgement: db.path(fmt.Sprintf("acknowledged-%s-%d-%d", m.Part.Tier, m.Part.Start, m.Part.Seq)),
	}
}

// LostParts returns the parts that Open could not read, unless they have expired or their loss is acknowledged. A caller that can
// repair them uses Events.Damaged instead.
func (db *DB) LostParts() (lost []LostPart) {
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
