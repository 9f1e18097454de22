package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// maxUnreadable is the number of objects that may each use up the retry timeout. With more, the fault is probably not theirs.
const maxUnreadable = 32

var retryBackoff = backoff.Policy{Initial: 250 * time.Millisecond, Max: 5 * time.Second, Jitter: 0.2}

// errUnreadable marks an object that cannot be read, although the bucket responds.
var errUnreadable = errors.New("the object cannot be read")

// isLost reports whether an error concerns only one object, and retrying is pointless.
func isLost(err error) bool { return archive.IsLost(err) || errors.Is(err, errUnreadable) }

// retryingBucket retries Get and List. It does not retry Dirs, the first request, so that a wrong address or wrong
// credentials are reported at once.
type retryingBucket struct {
	bucket.Bucket
	options Options

	failing    atomic.Int32 // requests that are being retried
	unreadable atomic.Int32
}

// permanent reports whether an error would only occur again. File systems do their own retries.
func permanent(err error) bool {
	_, ofFile := errors.AsType[*fs.PathError](err)
	return ofFile || concernsObject(err)
}

// concernsObject reports whether the bucket has answered, and has said what is wrong with an object.
func concernsObject(err error) bool {
	return errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrTooLarge) || errors.Is(err, bucket.ErrArchived)
}

func (b *retryingBucket) retry(ctx context.Context, request func() error) error {
	err := request()
	if err == nil || permanent(err) || ctx.Err() != nil {
		return err
	}
	if b.failing.Add(1) == 1 && b.options.Retrying != nil {
		b.options.Retrying(err)
	}
	defer b.failing.Add(-1)
	for failures, begin := 1, time.Now(); err != nil && !permanent(err) && time.Since(begin) < b.options.RetryTimeout; failures++ {
		if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
			return ctx.Err()
		}
		err = request()
	}
	return err
}

// Get implements bucket.Bucket.
func (b *retryingBucket) Get(ctx context.Context, key string, maxBytes int64) (data []byte, err error) {
	err = b.retry(ctx, func() (err error) {
		data, err = b.Bucket.Get(ctx, key, maxBytes)
		return err
	})
	if err == nil || ctx.Err() != nil || concernsObject(err) {
		return data, err
	}
	if _, down := b.Dirs(ctx, ""); down != nil || !permanent(err) && b.unreadable.Add(1) > maxUnreadable {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", errUnreadable, err)
}

// List implements bucket.Bucket.
func (b *retryingBucket) List(ctx context.Context, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var keys []string
		err := b.retry(ctx, func() error {
			keys = keys[:0]
			for key, err := range b.Bucket.List(ctx, prefix) {
				if err != nil {
					return err
				}
				keys = append(keys, key)
			}
			return nil
		})
		if err != nil {
			yield("", err)
			return
		}
		for _, key := range keys {
			if !yield(key, nil) {
				return
			}
		}
	}
}
