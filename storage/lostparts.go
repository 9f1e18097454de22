package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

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
