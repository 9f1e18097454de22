//go:build !race

package overlay

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func write(t testing.TB, fs vfs.FS, name, text string) error {
	f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	return f.Close()
}

// tree returns everything below a folder.
func tree(t testing.TB, fs vfs.FS, dir string) (out []string) {
	names, err := fs.List(dir)
	require.NoError(t, err, dir)
	slices.Sort(names)
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		require.NoError(t, err, path)
		if info.IsDir() {
			out = append(append(out, path+"/"), tree(t, fs, path)...)
			continue
		}
		f, err := fs.Open(path)
		require.NoError(t, err, path)
		text, err := io.ReadAll(f)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		out = append(out, path+"="+string(text))
	}
	return out
}

func folders(t testing.TB) *vfs.MemFS {
	fs := vfs.NewMem()
	for _, dir := range []string{"/d/a", "/d/b/c"} {
		require.NoError(t, fs.MkdirAll(dir, 0o755))
		for i := range 3 {
			require.NoError(t, write(t, fs, fmt.Sprint(dir, "/", i), dir))
		}
	}
	return fs
}

// Whatever is changed through the overlay, it looks like a change of the disk, which stays as it is.
func TestLikeADisk(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		below, disk := folders(t), folders(t)
		before := tree(t, below, "/d")
		fs := New(below)
		path := func() string {
			dirs := []string{"/d", "/d/a", "/d/b", "/d/b/c", "/d/new"}
			return fmt.Sprint(dirs[random.IntN(len(dirs))], "/", random.IntN(4))
		}
		for step := range 40 {
			one, other := path(), path()
			if _, err := disk.Stat(disk.PathDir(other)); err != nil {
				other = "/d/3" // The model removes a file that is moved to a missing folder.
			}
			what, do := "", func(vfs.FS) error { return nil }
			switch random.IntN(7) {
			case 0:
				what, do = "create "+one, func(fs vfs.FS) error { return write(t, fs, one, fmt.Sprint(step)) }
			case 1:
				what, do = "remove "+one, func(fs vfs.FS) error { return fs.Remove(one) }
			case 2:
				what, do = "rename "+one+" "+other, func(fs vfs.FS) error { return fs.Rename(one, other) }
			case 3:
				what, do = "make /d/new", func(fs vfs.FS) error { return fs.MkdirAll("/d/new", 0o755) }
			case 4:
				dir := []string{"/d/new", "/d/a", "/d/b/c"}[random.IntN(3)]
				what, do = "remove all of "+dir, func(fs vfs.FS) error { return errors.Join(fs.RemoveAll(dir), fs.MkdirAll(dir, 0o755)) }
			case 5:
				what, do = "change "+one, func(fs vfs.FS) error {
					f, err := fs.OpenReadWrite(one, vfs.WriteCategoryUnspecified)
					if err != nil {
						return err
					}
					_, err = f.WriteAt([]byte{'0' + byte(step)}, 0)
					return errors.Join(err, f.Close())
				}
			case 6:
				what, do = "reuse "+one+" "+other, func(fs vfs.FS) error {
					if one == other {
						return nil
					}
					f, err := fs.ReuseForWrite(one, other, vfs.WriteCategoryUnspecified)
					if err != nil {
						return err
					}
					return f.Close()
				}
			}
			want, got := do(disk), do(fs)
			require.Equal(t, want == nil, got == nil, "seed %d: %s: %v, not %v", seed, what, got, want)
			require.Equal(t, tree(t, disk, "/d"), tree(t, fs, "/d"), "seed %d: %s", seed, what)
		}
		require.Equal(t, before, tree(t, below, "/d"))
	}
}

// A folder in use is rejected, and no other process can write to a folder that is being read.
func TestLock(t *testing.T) {
	if name := os.Getenv("LOCK_FOR_ITSELF"); name != "" {
		if _, err := vfs.Default.Lock(name); err != nil {
			os.Exit(3)
		}
		os.Exit(0)
	}
	name := filepath.Join(t.TempDir(), "LOCK")
	fs := New(vfs.Default)
	free, err := fs.Lock(name)
	require.NoError(t, err)
	require.NoError(t, free.Close())
	_, err = os.Stat(name)
	require.ErrorIs(t, err, os.ErrNotExist, "no lock file is created")

	require.NoError(t, os.WriteFile(name, nil, 0o600))
	other := func() int {
		cmd := exec.Command(os.Args[0], "-test.run=^TestLock$")
		cmd.Env = append(os.Environ(), "LOCK_FOR_ITSELF="+name)
		_ = cmd.Run()
		return cmd.ProcessState.ExitCode()
	}
	require.Equal(t, 0, other())
	held, err := fs.Lock(name)
	require.NoError(t, err)
	require.Equal(t, 3, other())
	require.NoError(t, held.Close())
	require.Equal(t, 0, other())
}
