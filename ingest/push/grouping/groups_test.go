package grouping

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestParse(t *testing.T) {
	for _, c := range []struct {
		path, want string
		utf8       bool
	}{
		{path: "/metrics/job/a", want: `{job="a"}`},
		{path: "/metrics/job/a/", want: `{job="a"}`},
		{path: "/metrics/job/a/zone/2/instance/b", want: `{instance="b", job="a", zone="2"}`},
		{path: "/metrics/job/a/job/b/x/1/x/2", want: `{job="a", x="2"}`},
		{path: "/metrics/job@base64/YS9i/path@base64/L3Zhcg==", want: `{job="a/b", path="/var"}`},
		{path: "/metrics/job/a/path@base64/=", want: `{job="a", path=""}`},
		{path: "/metrics/job/a/U__foo_2e_bar/b", want: `{U__foo_2e_bar="b", job="a"}`},
		{path: "/metrics/job/a/U__foo_2e_bar/b", want: `{foo.bar="b", job="a"}`, utf8: true},
		{path: "/metrics/job/a/foo.bar/b", want: `{foo.bar="b", job="a"}`, utf8: true},
		{path: "/metrics/job/a/foo.bar/b", want: `"foo.bar" can't be the name of a label`},
		{path: "/metrics/job/a/__x/b", want: `"__x" can't be the name of a label`, utf8: true},
		{path: "/metrics/job/a/b", want: `the label "b" has no value`},
		{path: "/metrics/job@base64/!", want: `the job "" is not base64: illegal base64 data at input byte 0`},
		{path: "/metrics/job@base64/=", want: `"/metrics/job@base64/=" names no job`},
		{path: "/metrics/job/", want: `no job in the path: "/metrics/job/" is not like /metrics/job/NAME`},
		{path: "/metrics/jobs/a", want: `no job in the path: "/metrics/jobs/a" is not like /metrics/job/NAME`},
		{path: "", want: `no job in the path: "" is not like /metrics/job/NAME`},
	} {
		g, err := Parse(c.path, c.utf8)
		got := g.String()
		if err != nil {
			got = err.Error()
		}
		require.Equal(t, c.want, got, c.path)
	}
}

// The hash spreads groups over time and over nodes, so all versions must have the same one.
func TestHashStays(t *testing.T) {
	g, err := Parse("/metrics/job/backup/instance/db1", false)
	require.NoError(t, err)
	require.Equal(t, "backup", g.Job())
	require.Equal(t, uint64(series.FromStrings("instance", "db1", "job", "backup").Fingerprint()), g.Hash())
	require.Equal(t, Of(map[string]string{"job": "backup", "instance": "db1"}), g)
}

// fixture compares data with the bytes that a released version has written, and returns these.
func fixture(t *testing.T, name string, data []byte) []byte {
	var was []byte
	for line := range strings.Lines(golden.Fixture(t, "testdata/"+name, hex.Dump(data))) {
		if len(line) < 60 {
			continue // This line has only the length.
		}
		b, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(line[10:58]), " ", ""))
		require.NoError(t, err)
		was = append(was, b...)
	}
	return was
}

var aList = List{Common: series.FromStrings("instance", "db1", "job", "backup"), Stay: []series.Fingerprint{7, 3 << 60}, Ends: []series.Fingerprint{5}}

func TestGoldenList(t *testing.T) {
	encoded := aList.Append(nil)
	was := fixture(t, "v1/list.txt", encoded)
	require.Equal(t, was, encoded)
	l, err := DecodeList(was)
	require.NoError(t, err)
	require.Equal(t, aList, l)
	empty, err := DecodeList(List{}.Append(nil))
	require.NoError(t, err)
	require.Empty(t, append(empty.Stay, empty.Ends...))
	for n := range len(was) - 8 { // Without its last fingerprint, of 8 bytes, the list would still be valid.
		_, err := DecodeList(was[:n])
		require.Error(t, err, n)
	}
	_, err = DecodeList(append([]byte{4}, was[1:]...))
	require.ErrorContains(t, err, "unknown version")
}

func TestGoldenListWithTurns(t *testing.T) {
	shared := aList
	shared.Turns, shared.Scope = TurnsByPut, []byte{}
	encoded := shared.Append(nil)
	was := fixture(t, "v3/list.txt", encoded)
	require.Equal(t, was, encoded)
	l, err := DecodeList(was)
	require.NoError(t, err)
	require.Equal(t, shared, l)

	for n := range len(was) - 8 {
		_, err := DecodeList(was[:n])
		require.Error(t, err, n)
	}
	for _, turns := range []Turns{NoTurns, TurnsWithPost + 1} {
		was[1] = byte(turns)
		_, err = DecodeList(was)
		require.ErrorContains(t, err, "unknown kind of turns")
	}
}

func FuzzDecodeList(f *testing.F) {
	f.Add(List{Turns: TurnsWithPost}.Append(nil))
	f.Add(aList.Append(nil))
	f.Add([]byte{1, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := DecodeList(b); err == nil {
			again, err := DecodeList(l.Append(nil))
			require.NoError(t, err)
			require.Equal(t, l, again)
		}
	})
}

func opened(t *testing.T, fs vfs.FS) *File {
	f, lost, err := OpenFile(fs, "")
	require.NoError(t, err)
	require.Zero(t, lost)
	return f
}

func put(t *testing.T, f *File, job, list string) {
	t.Helper()
	require.NoError(t, f.Put(t.Context(), Of(map[string]string{"job": job}), []byte(list)))
}

func all(f *File) string {
	var parts []string
	for g, list := range f.All() {
		parts = append(parts, g.Job()+"="+string(list))
	}
	m := map[string]bool{}
	for _, p := range parts {
		m[p] = true
	}
	return fmt.Sprint(m)
}

func TestGoldenFile(t *testing.T) {
	fs := vfs.NewMem()
	f := opened(t, fs)
	put(t, f, "a", "one")
	put(t, f, "b", "two")
	put(t, f, "a", "")
	put(t, f, "b", "three")
	require.NoError(t, f.Close())
	written, err := fs.Open(FileName)
	require.NoError(t, err)
	var data bytes.Buffer
	_, err = data.ReadFrom(written)
	require.NoError(t, err)
	require.NoError(t, written.Close())
	was := fixture(t, "v1/file.txt", data.Bytes())
	require.Equal(t, was, data.Bytes())

	f = opened(t, fs)
	require.Equal(t, "map[b=three:true]", all(f))
	require.Equal(t, "three", string(f.Get(Of(map[string]string{"job": "b"}))))
	require.Nil(t, f.Get(Of(map[string]string{"job": "a"})))
}

// After a crash the file has exactly the lists that were put. A torn record at its end is skipped.
func TestFileAfterACrash(t *testing.T) {
	fs := vfs.NewCrashableMem()
	f := opened(t, fs)
	for i := range 100 {
		put(t, f, fmt.Sprint(i%10), fmt.Sprint(i))
	}
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, f.Close())
	f = opened(t, crashed)
	want := map[string]bool{}
	for i := range 10 {
		want[fmt.Sprintf("%d=%d", i, 90+i)] = true
	}
	require.Equal(t, fmt.Sprint(want), all(f))
	put(t, f, "0", "again")
	require.NoError(t, f.Close())

	size, err := crashed.Stat(FileName)
	require.NoError(t, err)
	torn, err := crashed.OpenReadWrite(FileName, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = torn.WriteAt([]byte{1, 2, 3}, size.Size())
	require.NoError(t, errors.Join(err, torn.Close()))
	f, lost, err := OpenFile(crashed, "")
	require.NoError(t, err)
	require.Equal(t, 3, lost)
	require.Contains(t, all(f), "0=again")
	put(t, f, "1", "x")
	require.NoError(t, f.Close())
	opened(t, crashed)
}

// An error of the disk is returned, and the next list that can be written writes the missed one, too.
func TestFileOnAFailingDisk(t *testing.T) {
	broken := errorfs.ErrInjected
	var fails sync.Map
	mem := vfs.NewMem()
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if _, now := fails.Load("now"); now && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return broken
		}
		return nil
	}))
	f := opened(t, fs)
	put(t, f, "a", "one")
	fails.Store("now", true)
	require.ErrorIs(t, f.Put(context.Background(), Of(map[string]string{"job": "b"}), []byte("two")), broken)
	fails.Delete("now")
	put(t, f, "c", "three")
	require.NoError(t, f.Close())
	require.Equal(t, "map[a=one:true b=two:true c=three:true]", all(opened(t, mem)))
}

// Concurrent puts share syncs, and the size of the file is limited.
func TestFileTogether(t *testing.T) {
	fs := vfs.NewMem()
	f := opened(t, fs)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			for round := range 300 {
				list := bytes.Repeat([]byte{byte(round)}, 1000)
				if err := f.Put(context.Background(), Of(map[string]string{"job": fmt.Sprint(i)}), list); err != nil {
					panic(err)
				}
			}
		})
	}
	wg.Wait()
	require.NoError(t, f.Close())
	size, err := fs.Stat(FileName)
	require.NoError(t, err)
	require.Less(t, size.Size(), int64(2<<20))
	require.Len(t, maps.Collect(opened(t, fs).All()), 20)
	require.InDelta(t, 20*1010, f.Bytes(), 400)
}
