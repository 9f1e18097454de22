package horizon

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func TestGoldenFile(t *testing.T) {
	want := record{
		Version: recordVersion, Before: 1_766_534_400_000, Acknowledged: 17,
		Copied: cut{Shards: bitmapOf(0, 1), Before: 1_766_620_800_000},
		Loss:   loss{cut: cut{Shards: bitmapOf(7), Before: 1_766_707_200_000}, Epoch: 41},
	}
	for dir, text := range map[string][]byte{
		"testdata/v1": durable.Encode(want),
		"testdata/v2": durable.EncodeChecked(checkedVersion, want),
	} {
		golden.Fixture(t, dir+"/"+recordFile, text)
		got, err := (&Tracker{opts: Options{FS: vfs.Default, Dir: dir}}).read()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}
