package storage

import (
	"slices"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/keys"
)

// mergeResult writes the new part of a merge, and its overflow parts.
type mergeResult struct {
	db          *DB
	meta        block.Meta
	interrupted func() error
	// builders has the builder of each part, followed by that of its one-day windows if it is downsampled.
	builders []*block.Builder
}

func (db *DB) newMergeResult(job rewriteJob, bandBits uint8) *mergeResult {
	m := block.Meta{Part: job.as, ShardBits: db.ShardBits(), BandBits: bandBits}
	for _, p := range job.inputs {
		m.Replaces = append(m.Replaces, p.Meta().Part)
		// The log does not need their marks any more. The last mark is kept so that segment numbers keep growing.
		if p.Meta().FlushedSegment >= m.FlushedSegment {
			m.FlushedBefore, m.FlushedSegment = p.Meta().FlushedBefore, p.Meta().FlushedSegment
		}
	}
	slices.SortFunc(m.Replaces, keys.Compare)
	return &mergeResult{db: db, meta: m}
}

// append appends a series, in the order of a part.
func (r *mergeResult) append(whole partRow) error {
	isDownsampled := r.meta.Part.Tier != keys.Raw
	next := 0
	return eachRow(r.meta.Part, dayMillis, whole, func(name keys.Part, row partRow) error {
		err := r.builder(next, name).Append(row.Series)
		next++
		if err == nil && isDownsampled {
			err = r.builder(next, daysOf(name)).Append(row.daysSeries())
			next++
		}
		return err
	})
}

// builder returns one of the builders, and creates it if it is the next one. Only the first part replaces the inputs.
func (r *mergeResult) builder(i int, name keys.Part) *block.Builder {
	if i == len(r.builders) {
		m := r.meta
		if i > 0 {
			m = block.Meta{Part: name, ShardBits: m.ShardBits, BandBits: m.BandBits}
		}
		b := r.db.newBuilder(m)
		b.InterruptWith(r.interrupted)
		r.builders = append(r.builders, b)
	}
	return r.builders[i]
}

// discard removes everything that was written. The result may be nil.
func (r *mergeResult) discard() {
	if r != nil {
		discard(r.builders)
	}
}
