package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/barograph-db/barograph/ingest/follow/wire"
)

// maxStored is how many bytes of a response are in memory until they are imported.
const maxStored = 64 << 20

// readStored copies a time range as the region has stored it, or a part of it.
func (r *reading) readStored(ctx context.Context, stretches []wire.TimeRange, most uint64, count func(int) error) error {
	a, err := r.link.ask(ctx, &r.Settings, &wire.Request{Stored: true, MaxBytes: most, TimeRanges: stretches}, count)
	if err != nil {
		return err
	}
	defer a.Close()
	read := wire.TimeRange{Span: stretches[0].Span}
	var missing wire.Parts
	var blocks [][]byte
	for {
		event, err := a.Next()
		switch {
		case errors.Is(err, io.EOF) && read.Parts.With(missing).Empty():
			return errors.New("the region has sent nothing of what it was asked for")
		case errors.Is(err, io.EOF):
			if len(blocks) > 0 {
				if err := r.opts.Import(ctx, read, blocks); err != nil {
					return fmt.Errorf("store old samples of the region: %w", err)
				}
			}
			r.cursor = r.cursor.Done(read)
			read.Parts = read.Parts.With(missing)
			r.todo = r.todo.Done(read)
			return nil
		case err != nil:
			return fmt.Errorf("the answer of the region was cut off: %w", err)
		case event.Record != nil:
			blocks = append(blocks, slices.Clone(event.Record))
		case event.Read != nil && event.Read.Missing:
			missing = missing.With(event.Read.Parts)
		case event.Read != nil:
			read.Parts = read.Parts.With(event.Read.Parts)
		}
	}
}
