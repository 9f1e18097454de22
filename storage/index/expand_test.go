package index_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

func TestLabelsOfAnyLength(t *testing.T) {
	lengths := []int{1, 127, 128, 16383, 16384} // Their uvarints have one to three bytes.
	for _, nameLength := range lengths {
		for _, valueLength := range lengths {
			name, value := strings.Repeat("n", nameLength), strings.Repeat("v", valueLength)
			want := series.FromStrings("job", "api", name, value)
			m := index.NewMem()
			m.Add(index.Entry{ID: 0, Labels: want})

			ids, err := index.Select(m, matchers(t, name+"="+value))
			require.NoError(t, err)
			require.Equal(t, []uint32{0}, ids.ToArray())

			var expander index.Expander
			reader := m.Read()
			size := expander.Load(reader, ids.ToArray())
			reader.Close()
			require.Len(t, want, size)
			require.Equal(t, want, expander.AppendLabels(nil, 0))
		}
	}
}
