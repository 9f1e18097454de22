package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage"
)

// downsample returns the admin API's function that downsamples all days that are due.
func downsample(db *storage.DB) func(context.Context, bool) error {
	return func(ctx context.Context, rewrite bool) (err error) {
		if rewrite {
			err = db.PackStarts(ctx)
		}
		if err == nil {
			err = db.Downsample(ctx)
		}
		if errors.Is(err, storage.ErrNoWindows) {
			return fmt.Errorf("%w: not all nodes are known to run a release that can read downsampled data; upgrade them, and try again", api.ErrRefused)
		}
		return err
	}
}
