package sender

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

var examplePage = page{key: "9c2b5f0e7a41d388", positions: []seriesPosition{
	{1 << 63, position{sample: 1798329605000, exemplar: 1798320000000, skipped: noTimes}},
	{7, position{sample: 1798329900000, exemplar: 1798329590000, skipped: series.Span{Mint: 1798329600001, Maxt: 1798329899999}, idle: 2}},
}}

func TestPageFormat(t *testing.T) {
	fixture, err := os.ReadFile("testdata/v1/page")
	require.NoError(t, err)
	require.Equal(t, fixture, examplePage.encode())
	decoded, err := decodePage(fixture)
	require.NoError(t, err)
	require.Equal(t, examplePage, decoded)

	for i := range fixture {
		_, err := decodePage(fixture[:i])
		require.Error(t, err, "cut at %d", i)

		damaged := slices.Clone(fixture)
		damaged[i] ^= 1
		_, err = decodePage(damaged)
		require.Error(t, err, "damaged at %d", i)
	}
}

func FuzzPage(f *testing.F) {
	f.Add(examplePage.encode())
	f.Fuzz(func(t *testing.T, encoded []byte) {
		p, err := decodePage(encoded)
		if err != nil {
			return
		}
		again, err := decodePage(p.encode())
		require.NoError(t, err)
		require.Equal(t, p, again)
	})
}
