package deletions

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestHistory(t *testing.T) {
	fs := vfs.NewMem()
	open := func(done uint64) *history {
		h, err := openHistory(fs, "/", done)
		require.NoError(t, err)
		require.NoError(t, h.save())
		return h
	}
	numbered := func(number uint64, what string) Deletion {
		d := some(what)
		d.Number = number
		return d
	}

	const last = MaxPending + 1
	h := open(0)
	for number := uint64(1); number <= last; number++ {
		h.add(numbered(number, "x"))
		h.add(numbered(number, "again"))
	}
	require.NoError(t, h.save())
	require.Len(t, open(last).after(0), MaxPending)
	require.Equal(t, []Deletion{numbered(last, "x")}, open(last).after(last-1))

	require.Equal(t, []Deletion{numbered(2, "x")}, open(2).after(0), "the store was rolled back")
	require.Len(t, open(last).after(0), 1, "the later deletions stay undone")

	large := strings.Repeat("x", MaxBytes/2)
	h.add(numbered(last+1, large))
	h.add(numbered(last+2, large))
	require.Len(t, h.after(0), 1)
}
