package regions

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestTag(t *testing.T) {
	tag := Tag{"region", "sh"}
	for _, tc := range []struct{ stored, left series.Labels }{
		{nil, series.FromStrings("region", "sh")},
		{series.FromStrings("a", "1"), series.FromStrings("a", "1", "region", "sh")},
		{series.FromStrings("a", "1", "z", "2"), series.FromStrings("a", "1", "region", "sh", "z", "2")},
		{series.FromStrings("region", "sh"), series.FromStrings("region", "sh", "exported_region", "sh")},
		{series.FromStrings("region", "x", "z", "2"), series.FromStrings("region", "sh", "exported_region", "x", "z", "2")},
		{
			series.FromStrings("region", "x", "exported_region", "y"),
			series.FromStrings("region", "sh", "exported_region", "y", "exported_exported_region", "x"),
		},
		{series.FromStrings("exported_region", "y"), series.FromStrings("region", "sh", "exported_region", "y")},
	} {
		got := tag.Append(nil, tc.stored)
		require.Equal(t, tc.left.String(), got.String())
		require.NoError(t, got.Validate())
	}
}

func TestTagSelects(t *testing.T) {
	equal := func(name, value string) *labels.Matcher { return labels.MustNewMatcher(labels.MatchEqual, name, value) }
	tag, job := Tag{"region", "sh"}, equal("job", "a")
	require.Equal(t, selection{stored: []*labels.Matcher{job}}, tag.selects([]*labels.Matcher{job, equal("region", "sh")}))
	require.True(t, tag.selects([]*labels.Matcher{job, equal("region", "bj")}).none)
	require.True(t, tag.selects([]*labels.Matcher{equal("region", "")}).none, "all series have the label")
	late := []*labels.Matcher{job, equal("exported_exported_region", "x")}
	require.Equal(t, selection{stored: late[:1], late: late}, tag.selects(late))
	require.Nil(t, tag.selects([]*labels.Matcher{equal("exported_zone", "x"), equal("regions", "x")}).late)
}

// FuzzQuestion decodes what another region may send.
func FuzzQuestion(f *testing.F) {
	f.Add((&wireRequest{incomplete: true, method: "leaf.select", label: "region", messages: [][]byte{{2, 3}, nil}}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := decodeRequest(b)
		if err != nil {
			return
		}
		again, err := decodeRequest(q.append(nil))
		require.NoError(t, err)
		require.Equal(t, q.append(nil), again.append(nil))
	})
}
