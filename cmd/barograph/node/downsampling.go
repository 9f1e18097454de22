package node

import (
	"context"

	"github.com/barograph-db/barograph/storage"
)

// downsample returns the admin API's function that downsamples all days that are due.
func downsample(db *storage.DB) func(context.Context, bool) error {
	return func(ctx context.Context, rewrite bool) error {
		if rewrite {
			if err := db.PackStarts(ctx); err != nil {
				return err
			}
		}
		return db.Downsample(ctx)
	}
}
