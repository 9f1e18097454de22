package bucket_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/backup/bucket"
	"github.com/barograph-db/barograph/ingest/backup/bucket/buckettest"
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
	for name, modified := range map[string]time.Time{"crashed/.tmp-1": old, "writing/.tmp-2": time.Now(), ".snapshot/x": old, "lost+found/x": old} {
		name = filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, nil, 0o600))
		require.NoError(t, os.Chtimes(name, modified, modified))
	}
	require.Equal(t, []string{"a/b/c"}, buckettest.Keys(t, b, ""))
	require.NoDirExists(t, filepath.Join(root, "crashed"))
	require.FileExists(t, filepath.Join(root, "writing/.tmp-2"))
	require.FileExists(t, filepath.Join(root, ".snapshot/x"))

	require.NoError(t, b.Delete(t.Context(), "a/b/c"))
	require.NoDirExists(t, filepath.Join(root, "a"))
}
