package wire

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// upperHalf selects the series whose prefixes are at least series.Prefixes/2.
func upperHalf() series.Selector {
	shards := &series.ShardSet{Bits: 1}
	shards.Add(1)
	return series.Selector{Mint: -5, Maxt: math.MaxInt64, Shards: shards}
}

func encodePage(t testing.TB, end uint64, all []chunk.Series) [][]byte {
	var out tape
	require.NoError(t, (&sender{conn: &out}).sendBatch(binary.AppendUvarint(nil, end), nil))
	return slices.Concat(out.messages, encodeSeries(t, all))
}

func decodePage(ctx context.Context, messages [][]byte) (page chunk.Page, err error) {
	remote := NewRemote(func(context.Context, string) (ClientConn, error) { return &reply{tape: tape{messages}}, nil })
	err = remote.Page(ctx, upperHalf(), 1<<20, func(p chunk.Page) error {
		page = p
		return nil
	})
	return page, err
}

func TestPageIsCompleteOrAnError(t *testing.T) {
	const end = series.Prefixes/2 + 1
	all := someSeries(t)
	whole := encodePage(t, end, all)
	page, err := decodePage(t.Context(), whole)
	require.NoError(t, err)
	require.Equal(t, end, page.End)
	require.Len(t, page.Series, len(all))

	for n := range whole {
		_, err := decodePage(t.Context(), whole[:n])
		require.ErrorIs(t, err, errCut)
	}
	for name, messages := range map[string][][]byte{
		"no progress":         encodePage(t, end-1, nil),
		"beyond the prefixes": encodePage(t, series.Prefixes+1, nil),
		"no first batch":      encodeSeries(t, nil),
	} {
		_, err := decodePage(t.Context(), messages)
		require.ErrorIs(t, err, errMalformed, name)
	}
}

func TestBulkIsSentOnlyWithinARegion(t *testing.T) {
	for _, sameRegion := range []bool{false, true} {
		var sent tape
		remote := NewRemote(func(context.Context, string) (ClientConn, error) { return &sent, nil })
		remote.OtherRegion = !sameRegion
		_, err := remote.ask(t.Context(), methodSelect, &request{selector: series.Selector{Bulk: true}, sets: [][]Matcher{nil}}, nil)
		require.NoError(t, err)

		received, err := decodeRequest(methodSelect, sent.messages[0][1:])
		require.NoError(t, err)
		require.Equal(t, sameRegion, received.selector.Bulk)
	}
}

func someExtents() []series.Extent {
	return []series.Extent{{Mint: -5, Maxt: 300, Bytes: 1 << 40}}
}

func TestGoldenCopies(t *testing.T) {
	req := &request{selector: upperHalf(), sets: [][]Matcher{nil}, maxBytes: 1 << 20}
	got := fmt.Sprintf("page request %x\npage response %x\nextents request %x\nextents response %x\n",
		appendRequest(nil, methodPage, req), encodePage(t, series.Prefixes, nil),
		appendRequest(nil, methodExtents, req), encodeList(t, someExtents(), extents{}))
	require.Equal(t, golden.Fixture(t, "testdata/v3/copies.txt", got), got)
}

func FuzzCopies(f *testing.F) {
	for _, messages := range [][][]byte{encodePage(f, series.Prefixes, nil), encodeList(f, someExtents(), extents{})} {
		f.Add(messages[0], messages[1])
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		fuzzList(t, [][]byte{a, b}, func() codec[series.Extent] { return extents{} })
		if page, err := decodePage(t.Context(), [][]byte{a, b}); err == nil {
			require.Greater(t, page.End, series.Prefixes/2)
		}
	})
}
