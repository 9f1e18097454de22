package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// listingTimeout is how long the writer waits for a bucket to list a manifest that it can read. Tencent COS documents such a lag,
// but no duration.
const listingTimeout = 30 * time.Second

var listingBackoff = backoff.Policy{Initial: 250 * time.Millisecond, Max: 2 * time.Second}

// manifests lists the manifests. If the one of the checkpoint exists, it waits until the listing has it.
func (s *session) manifests(ctx context.Context) (archive.History, error) {
	own, expected := archive.ParseEntry(s.checkpoint.Manifest)
	for attempt, began := 1, time.Now(); ; attempt++ {
		h, err := s.archive.Manifests(ctx)
		if err != nil || !expected || h.Has(own) {
			return h, err
		}
		if exists, err := s.archive.Has(ctx, own.Key); err != nil || !exists {
			return h, err
		}

		if time.Since(began) >= listingTimeout {
			return nil, fmt.Errorf("%s has %s, but has not listed it for %s, so a restore would not find it; either its listings lag, or %w",
				s.location, s.archive.Path(own.Key), listingTimeout, bucket.ErrBucketInEndpoint)
		}
		if !backoff.Sleep(ctx, listingBackoff.Delay(attempt)) {
			return nil, ctx.Err()
		}
	}
}

// existingKeys returns the keys of the objects other than manifests. It asks for each one that the next manifest would name and the
// listing lacks, since it may merely be new.
func (s *session) existingKeys(ctx context.Context) (map[string]bool, error) {
	exists, err := s.archive.Keys(ctx)
	if err != nil {
		return nil, err
	}

	named := s.contents.keys()
	named[s.last.Catalog.Key] = true
	for key := range named {
		if key == "" || exists[key] || s.missing[key] {
			continue
		}
		if exists[key], err = s.archive.Has(ctx, key); err != nil {
			return nil, err
		}
	}
	return exists, nil
}
