package storage

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestLabelBytes(t *testing.T) {
	fs, long := vfs.NewMem(), strings.Repeat("x", 8000)
	db := run(t, fs, Options{})
	var sets []series.Labels
	for i := range 80 {
		sets = append(sets, series.FromStrings("__name__", "m", "own", fmt.Sprint(i, long), "shared", long))
	}
	_, err := db.Refs(context.Background(), nil, sets)
	require.NoError(t, err)
	const want = 81*8000 + 80*2*8000/8
	require.InEpsilon(t, want, db.LabelBytes(), 0.01)
	db.stop()
	db = run(t, fs, Options{})
	require.InEpsilon(t, want, db.LabelBytes(), 0.01, "after a restart")
	db.head.GC()
	db.head.GC()
	require.EqualValues(t, len("__name__"+"own"+"shared"), db.LabelBytes(), "names are never removed")
}
