package buckettest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

// Run checks the contract of bucket.Bucket. The function at returns a location by its name; all locations are empty at
// first, and are next to each other.
func Run(t *testing.T, at func(name string) bucket.Config) {
	for name, test := range map[string]func(*testing.T, bucket.Bucket){
		"objects": testObjects, "listing": testListing, "pages": testPages, "keys": testKeys, "cancel": testCancel, "concurrent": testConcurrent,
	} {
		t.Run(name, func(t *testing.T) { test(t, Open(t, at(name))) })
	}
	t.Run("neighbours", func(t *testing.T) {
		short, long := Open(t, at("prod")), Open(t, at("prod2"))
		require.NoError(t, long.Put(t.Context(), "a/b", nil))
		require.Empty(t, Keys(t, short, ""))
		require.NoError(t, short.Delete(t.Context(), "a/b"))
		require.Equal(t, []string{"a/b"}, Keys(t, long, ""))
	})
}

// Open opens a bucket, which is closed at the end of the test.
func Open(t testing.TB, c bucket.Config) bucket.Bucket {
	t.Helper()
	b, err := bucket.Open(c)
	require.NoError(t, err)
	t.Cleanup(b.Close)
	return b
}

// Keys returns the sorted keys with a prefix.
func Keys(t testing.TB, b bucket.Bucket, prefix string) (keys []string) {
	t.Helper()
	for key, err := range b.List(t.Context(), prefix) {
		require.NoError(t, err)
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

func testObjects(t *testing.T, b bucket.Bucket) {
	ctx := t.Context()
	_, err := b.Get(ctx, "dir/object", 1)
	require.ErrorIs(t, err, bucket.ErrNotFound)
	require.NoError(t, b.Delete(ctx, "dir/object"))

	// Some clients switch to multipart uploads at 16 MiB.
	for _, size := range []int{17 << 20, 0, 1, 100 << 10} {
		want := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(want) // It never fails.
		require.NoError(t, b.Put(ctx, "dir/object", want))
		got, err := b.Get(ctx, "dir/object", int64(size))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got), "%d bytes", size)
	}
	_, err = b.Get(ctx, "dir/object", 100<<10-1)
	require.ErrorIs(t, err, bucket.ErrTooLarge)
	_, err = b.Get(ctx, "dir/object", math.MaxInt64)
	require.NoError(t, err)

	require.NoError(t, b.Delete(ctx, "dir/object"))
	_, err = b.Get(ctx, "dir/object", 1<<20)
	require.ErrorIs(t, err, bucket.ErrNotFound)
	require.Empty(t, Keys(t, b, ""))
}

func testListing(t *testing.T, b bucket.Bucket) {
	ctx := t.Context()
	dirs := func(prefix string) []string {
		names, err := b.Dirs(ctx, prefix)
		require.NoError(t, err)
		return names
	}
	require.Empty(t, Keys(t, b, ""))
	require.Empty(t, dirs(""))

	all := []string{"a-b/x", "a/b/c/d", "a/b/e", "a/bc", "a/f/2026-01-02T03:04:05Z", "ab", "z/sp ace+%20&é="}
	for _, key := range all {
		require.NoError(t, b.Put(ctx, key, []byte(key)))
		got, err := b.Get(ctx, key, 100)
		require.NoError(t, err)
		require.Equal(t, key, string(got))
	}
	for _, prefix := range []string{"", "a", "a/", "a/b", "a/b/", "a/b/e", "a/f/2026-01", "z/sp a", "none", "none/none/"} {
		want := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !strings.HasPrefix(key, prefix) })
		require.ElementsMatch(t, want, Keys(t, b, prefix), "prefix %q", prefix)
	}
	require.Equal(t, []string{"a", "a-b", "z"}, dirs(""))
	require.Equal(t, []string{"b", "f"}, dirs("a/"))
	require.Equal(t, []string{"b", "f"}, dirs("a"))
	require.Empty(t, dirs("a/b/c/"))
	require.Empty(t, dirs("none/"))

	for _, err := range b.List(ctx, "") {
		require.NoError(t, err)
		break // The iterator panics if it continues.
	}
}

// testPages lists more keys than fit into one response of S3, and deletes them meanwhile.
func testPages(t *testing.T, b bucket.Bucket) {
	var want, got []string
	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range 1010 {
		key := fmt.Sprintf("%d/%04d", i%2, i)
		want = append(want, key)
		puts.Go(func() error { return b.Put(t.Context(), key, nil) })
	}
	require.NoError(t, puts.Wait())
	for key, err := range b.List(t.Context(), "") {
		require.NoError(t, err)
		if got = append(got, key); len(got)%100 == 0 {
			require.NoError(t, b.Delete(t.Context(), key))
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	require.Equal(t, want, got)
	require.Len(t, Keys(t, b, ""), 1000)
}

func testKeys(t *testing.T, b bucket.Bucket) {
	ctx := t.Context()
	for _, key := range []string{"", "/", "/a", "a//b", ".", "..", "../a", "a/../../b", "a/.b", `..\a`, "a\x00", "a\n", "\xff", strings.Repeat("a/", 300) + "a"} {
		require.Error(t, b.Put(ctx, key, nil), "%q", key)
		require.Error(t, b.Delete(ctx, key), "%q", key)
		_, err := b.Get(ctx, key, 1)
		require.Error(t, err, "%q", key)
		require.NotErrorIs(t, err, bucket.ErrNotFound, "%q", key)
		if key != "" {
			require.Error(t, ListError(ctx, b, key), "%q", key)
			_, err = b.Dirs(ctx, key)
			require.Error(t, err, "%q", key)
		}
	}
	require.Error(t, b.Put(ctx, "a/", nil))
	require.Empty(t, Keys(t, b, ""))
}

// ListError returns the error that a listing ends with.
func ListError(ctx context.Context, b bucket.Bucket, prefix string) error {
	for _, err := range b.List(ctx, prefix) {
		if err != nil {
			return err
		}
	}
	return nil
}

// testCancel checks above all that a cancelled listing does not look like an empty one.
func testCancel(t *testing.T, b bucket.Bucket) {
	require.NoError(t, b.Put(t.Context(), "a/b", nil))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, ListError(ctx, b, ""), context.Canceled)
	_, err := b.Dirs(ctx, "")
	require.ErrorIs(t, err, context.Canceled)
	_, err = b.Get(ctx, "a/b", 1)
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, b.Put(ctx, "c", nil), context.Canceled)
	require.ErrorIs(t, b.Delete(ctx, "a/b"), context.Canceled)
	require.Equal(t, []string{"a/b"}, Keys(t, b, ""))
}

// testConcurrent has writers share one directory, which is often empty.
func testConcurrent(t *testing.T, b bucket.Bucket) {
	writers, ctx := errgroup.WithContext(t.Context())
	for w := range 4 {
		writers.Go(func() error {
			for i := range 25 {
				key := fmt.Sprintf("a/b/%d-%d", w, i)
				if err := b.Put(ctx, key, []byte(key)); err != nil {
					return err
				}
				if got, err := b.Get(ctx, key, 100); err != nil {
					return err
				} else if string(got) != key {
					return fmt.Errorf("%s contains %q", key, got)
				}
				if err := errors.Join(ListError(ctx, b, ""), b.Delete(ctx, key)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	require.NoError(t, writers.Wait())
	require.Empty(t, Keys(t, b, ""))
}
