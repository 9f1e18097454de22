package bucket_test

import (
	"context"
	cryptorand "crypto/rand"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/bucket/buckettest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestDirectory(t *testing.T) {
	root := t.TempDir()
	buckettest.Run(t, func(name string) bucket.Config { return bucket.Config{URL: "file://" + filepath.Join(root, name)} })
}

func TestDirectoryInMemory(t *testing.T) {
	fs := vfs.NewMem()
	buckettest.Run(t, func(name string) bucket.Config { return bucket.Config{URL: "/backup/" + name, FS: fs} })
}

// After a power loss at any operation, the bucket has the state before or after the call that was running.
func TestDirectoryPowerLoss(t *testing.T) {
	steps := []struct{ key, data string }{{"a/b/1", "first"}, {"a/b/1", "second"}, {"a/c/2", "third"}, {"a/b/1", ""}, {"a/b/3", "fourth"}}
	mem, rng := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 2))
	var crashes []*vfs.MemFS
	crash := func() {
		for _, percent := range []int{0, 50, 50} {
			crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}))
		}
	}
	contents := func(fs vfs.FS) map[string]string {
		b, all := buckettest.Open(t, bucket.Config{URL: "/mnt/backup", FS: fs}), map[string]string{}
		for _, key := range buckettest.Keys(t, b, "") {
			data, err := b.Get(t.Context(), key, 100)
			require.NoError(t, err)
			all[key] = string(data)
		}
		return all
	}
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(errorfs.Op) error { crash(); return nil }))
	b := buckettest.Open(t, bucket.Config{URL: "/mnt/backup", FS: fs})
	for _, step := range steps {
		before := contents(mem)
		crashes = nil
		if step.data == "" {
			require.NoError(t, b.Delete(t.Context(), step.key))
		} else {
			require.NoError(t, b.Put(t.Context(), step.key, []byte(step.data)))
		}
		after := contents(mem)
		require.Equal(t, step.data, after[step.key])
		require.NotEmpty(t, crashes)
		for _, fs := range crashes {
			require.Contains(t, []map[string]string{before, after}, contents(fs), step)
		}
		require.Equal(t, after, contents(mem.CrashClone(vfs.CrashCloneCfg{})), step)
	}
}

// Put reports the failure of any operation, and leaves no temporary file behind.
func TestDirectoryErrors(t *testing.T) {
	for failAt := 0; ; failAt++ {
		mem, ops := vfs.NewMem(), 0
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(errorfs.Op) error {
			if ops++; ops-1 == failAt {
				return errorfs.ErrInjected
			}
			return nil
		}))
		err := buckettest.Open(t, bucket.Config{URL: "/backup", FS: fs}).Put(t.Context(), "a/b", []byte("data"))
		if ops <= failAt {
			require.NoError(t, err)
			require.Greater(t, failAt, 5)
			return
		}
		require.ErrorIs(t, err, errorfs.ErrInjected, "operation %d", failAt)
		require.NotContains(t, mem.String(), ".tmp")
	}
}

func TestDirectoryCleansUp(t *testing.T) {
	root := t.TempDir()
	b := buckettest.Open(t, bucket.Config{URL: root})
	require.NoError(t, b.Put(t.Context(), "a/b/c", nil))
	old := time.Now().Add(-25 * time.Hour)
	temp := ".tmp-" + cryptorand.Text()
	for name, modified := range map[string]time.Time{
		"crashed/" + temp: old, "writing/" + temp: time.Now(), ".tmp-report.txt": old, ".snapshot/x": old, "lost+found/x": old,
	} {
		name = filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, nil, 0o600))
		require.NoError(t, os.Chtimes(name, modified, modified))
	}
	require.Equal(t, []string{"a/b/c"}, buckettest.Keys(t, b, ""))
	require.NoDirExists(t, filepath.Join(root, "crashed"))
	require.FileExists(t, filepath.Join(root, "writing", temp))
	require.FileExists(t, filepath.Join(root, ".tmp-report.txt"))
	require.FileExists(t, filepath.Join(root, ".snapshot/x"))

	require.NoError(t, b.Delete(t.Context(), "a/b/c"))
	require.NoDirExists(t, filepath.Join(root, "a"))
}

func TestExistingDirectoryIsNotCreated(t *testing.T) {
	fs := vfs.NewMem()
	b := buckettest.Open(t, bucket.Config{URL: "/mnt/backup", FS: fs})
	require.NoError(t, b.Put(t.Context(), "a/b", nil))
	require.NoError(t, bucket.Existing(b).Put(t.Context(), "a/c/d", nil))
	require.NoError(t, fs.RemoveAll("/mnt/backup"))
	require.ErrorIs(t, bucket.Existing(b).Put(t.Context(), "a/c/d", nil), bucket.ErrNotFound)
	require.NotContains(t, fs.String(), "backup")
}

func TestDirectoryThatRefusesChanges(t *testing.T) {
	refusal := syscall.EROFS
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error { return refusal }))
	b := buckettest.Open(t, bucket.Config{URL: "/mnt/backup", FS: fs})
	require.ErrorContains(t, b.Put(t.Context(), "a", nil), "ReadWritePaths=/mnt/backup")
	refusal = syscall.EPERM
	require.ErrorIs(t, b.Delete(t.Context(), "a"), bucket.ErrRefused)
}

// Every call on a file system that hangs ends with its context or a timeout, and the abandoned ones are bounded.
func TestDirectoryThatHangs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var hanging atomic.Int32
		back := make(chan struct{})
		defer close(back)
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error {
			hanging.Add(1)
			<-back
			return nil
		}))
		b := buckettest.Open(t, bucket.Config{URL: "/backup", FS: fs})
		for range 20 {
			for _, call := range []func(context.Context) error{
				func(ctx context.Context) error { return b.Put(ctx, "a", nil) },
				func(ctx context.Context) error { return b.Delete(ctx, "a") },
				func(ctx context.Context) error { return buckettest.ListError(ctx, b, "") },
				func(ctx context.Context) error { _, err := b.Get(ctx, "a", 1); return err },
				func(ctx context.Context) error { _, err := b.Dirs(ctx, ""); return err },
			} {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				require.ErrorIs(t, call(ctx), context.DeadlineExceeded)
				cancel()
				require.ErrorContains(t, call(t.Context()), "does not respond")
			}
		}
		require.EqualValues(t, 32, hanging.Load())
	})
}
