//go:build !race

package exposition

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
)

func TestDropOutOfOrder(t *testing.T) {
	r := NewReader(ingest.NewHasher(), &Rules{})
	for i, c := range []struct{ text, want string }{
		{"a 1 100\na 2 90\nb 3 50\na 4 110\n", "a=1 b=3 a=4 "},
		{"a 1 100\na 2 90\nb 3 50\na 4 110\n", "b=3 a=4 "}, // The newest may be repeated.
		{"a 5 109\nb 6 51\nc 7\n", "b=6 c=7 "},
		{"a 5 108\nb 6 52\nc 7\n", "b=6 c=7 "}, // Only the values have changed.
		{"a 5 111\nb 6 53\nc 7\n", "a=5 b=6 c=7 "},
		{"", ""},
		{"a 8 110\nb 9 99999999\n", "b=9 "}, // A failed scrape forgets nothing.
		{"a 8 112\nb 9 54\n", "a=8 b=9 "},   // A timestamp far in the future does not count.
	} {
		s, err := r.Read([]byte(c.text), "text/plain")
		require.NoError(t, err)
		dropped, _ := s.DropOutOfOrder(1000)
		got := ""
		for k, series := range s.Series {
			got += fmt.Sprintf("%s=%v ", series.Labels().Get("__name__"), s.Values[k])
		}
		require.Equal(t, c.want, got, "text %d", i)
		require.Equal(t, s.Kept, len(s.Times)+dropped)
	}

	h := &Series{}
	s := Samples{Histograms: []Histogram{{Series: h, Time: 2}, {Series: h, Time: 1}}}
	s.DropOutOfOrder(1000)
	require.Equal(t, []Histogram{{Series: h, Time: 2}}, s.Histograms)
}
