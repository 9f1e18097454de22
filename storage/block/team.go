package block

import (
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/base/tasks"
)

// minRowsToRead fill several blocks, so that few of these are read by two workers.
const minRowsToRead = 512

// team is the workers that read the chunk rows of one selection.
type team struct {
	size    int
	claimed []atomic.Uint32 // a bit for each column of timestamps
}

// claim reports whether the caller is the first worker to use a column, and so has to take its memory.
func (t *team) claim(column uint32) bool {
	bit := uint32(1) << (column % 32)
	return t.claimed[column/32].Or(bit)&bit == 0
}

// readAllChunks is readChunks, with a range of the picks for each idle worker.
func (s *selection) readAllChunks() error {
	// Each worker would unpack transient columns for itself.
	workers := tasks.Count(s.sel.Workers, len(s.picks), minRowsToRead)
	if workers == 1 || s.sel.Limit > 0 || s.part.hasTransientTimes(s.header) {
		return s.readChunks()
	}

	shared := *s
	shared.team = &team{size: workers, claimed: make([]atomic.Uint32, s.header.times/32+1)}
	kept := make([][]pick, workers)
	err := s.sel.Workers.Run("rows", workers, func(i int) error {
		seeker := &indexSeeker{Reader: shared.reader, part: shared.part}
		defer seeker.release()

		own := shared
		own.reader, own.picks = seeker, tasks.Share(shared.picks, i, workers)
		err := own.readChunks()
		kept[i] = own.picks
		return err
	})

	s.picks = s.picks[:0]
	for _, picks := range kept {
		s.picks = append(s.picks, picks...)
	}
	return err
}
