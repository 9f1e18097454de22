package cluster

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/base/durable"
)

func testFS(t testing.TB) *vfs.MemFS {
	fs := vfs.NewCrashableMem()
	require.NoError(t, fs.MkdirAll("data", 0o755))
	require.NoError(t, diskfull.SyncDir(fs, "/"))
	return fs
}

func twoSteps(t testing.TB) (first, second *placement.Placement) {
	first, err := placement.Bootstrap(4, 2, []placement.Node{node(1), node(2)})
	require.NoError(t, err)
	second, err = first.Join(node(3))
	require.NoError(t, err)
	return first, second
}

func TestRegisterTakesStepsInOrder(t *testing.T) {
	first, second := twoSteps(t)
	r := newRegister()
	apply := func(a agreed) int { return int(r.Apply(a.encode())[0]) }
	require.Equal(t, answerOutdated, apply(agreed{clusterA, second}), "there is no cluster yet")
	require.Equal(t, answerTaken, apply(agreed{clusterA, first}))
	require.Equal(t, answerOutdated, apply(agreed{clusterB, first}), "the cluster exists already")
	require.Equal(t, answerOutdated, apply(agreed{clusterB, second}), "the placement of another cluster")
	require.Equal(t, answerTaken, apply(agreed{clusterA, second}))
	require.Equal(t, answerOutdated, apply(agreed{clusterA, second}), "twice")
	require.Equal(t, []byte{answerBad}, r.Apply([]byte{registerVersion, 1}))
	require.Equal(t, second, r.get().placement)
	<-r.changed
}

func TestRegisterRestores(t *testing.T) {
	first, _ := twoSteps(t)
	r := newRegister()
	empty, err := r.Snapshot()
	require.NoError(t, err)
	require.Empty(t, empty)
	r.Apply(agreed{clusterA, first}.encode())
	snapshot, err := r.Snapshot()
	require.NoError(t, err)

	other := newRegister()
	require.NoError(t, other.Restore(snapshot))
	require.Equal(t, agreed{clusterA, first}, other.get())
	require.Error(t, other.Restore(snapshot[:len(snapshot)-1]))
	require.Equal(t, agreed{clusterA, first}, other.get(), "a truncated snapshot changes nothing")
	require.NoError(t, other.Restore(empty))
	require.Equal(t, agreed{}, other.get())
}

// Commands of newer software are told apart from invalid ones.
func TestRegisterReads(t *testing.T) {
	first, _ := twoSteps(t)
	r := newRegister()
	command := agreed{clusterA, first}.encode()
	require.NoError(t, r.Reads(command))
	require.NoError(t, r.Reads(command[:5]), "all nodes reject an invalid command alike")
	for _, at := range []int{0, registerHeader} {
		newer := slices.Clone(command)
		newer[at] = 9
		require.ErrorContains(t, r.Reads(newer), "unknown version 9")
	}
}

func TestIdentityIsKept(t *testing.T) {
	fs := testFS(t)
	id, made, err := Identity(fs, "data", Inherited)
	require.NoError(t, err)
	require.True(t, made)
	require.NotZero(t, id)
	again, made, err := Identity(fs.CrashClone(vfs.CrashCloneCfg{}), "data", Release040)
	require.NoError(t, err)
	require.False(t, made)
	require.Equal(t, id, again)
	for _, text := range []string{"", "x", "00000000-0000-0000-0000-000000000000\n", string(make([]byte, 100))} {
		require.NoError(t, durable.Replace(fs, "data/node-id", []byte(text)))
		_, _, err := Identity(fs, "data", Release040)
		require.Error(t, err)
	}
}

func TestClusterHasTheOldestOriginOfItsNodes(t *testing.T) {
	for _, origin := range []Origin{Inherited, Release030, Release040} {
		fresh, other, gone := alive(1), alive(2), dead(3, epochOne)
		fresh.ID, other.ID, gone.ID = newUUID(Release040), newUUID(origin), newUUID(Inherited)
		id := newClusterID([]member{fresh, other, gone})
		require.Equal(t, origin, OriginOf(id))
		require.Equal(t, origin != Inherited, id.String()[14] == '8', "release 0.3.0 reads the version of the UUID")
	}
}

func FuzzDecodeAgreed(f *testing.F) {
	first, second := twoSteps(f)
	f.Add(agreed{clusterA, first}.encode())
	f.Add(agreed{clusterB, second}.encode())
	f.Add([]byte{registerVersion})
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := decodeAgreed(data)
		if err != nil {
			return
		}
		again, err := decodeAgreed(a.encode())
		require.NoError(t, err)
		require.Equal(t, a, again)
	})
}
