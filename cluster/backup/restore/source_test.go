package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/series"
)

func TestChoose(t *testing.T) {
	all := []*Cluster{{ID: "ab12", Name: "prod"}, {ID: "ab34", Name: "prod"}, {ID: "cd56", Name: "ab"}}
	for _, tc := range []struct {
		clusters     int
		name, target string
		want         []string
	}{
		{1, "", "ab12", []string{"ab12"}},
		{2, "", "ab34", []string{"ab12"}},
		{2, "", "other", []string{"ab12", "ab34"}},
		{3, "", "ab34", []string{"ab12", "cd56"}},
		{3, "ab34", "ab34", []string{"ab34"}},
		{3, "ab3", "", []string{"ab34"}},
		{3, "prod", "ab34", []string{"ab12", "ab34"}},
		{3, "ab", "", []string{"cd56"}},
		{3, "x", "", nil},
	} {
		var got []string
		for _, c := range Choose(all[:tc.clusters], tc.name, tc.target) {
			got = append(got, c.ID)
		}
		require.Equal(t, tc.want, got, "%+v", tc)
	}
}

func TestClusters(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.bucket.Put(t.Context(), "photos/cat.jpg", []byte("x")))
	f.add(floats("a", day0))
	_, err := NewSource(f.bucket, Options{}).Clusters(t.Context())
	require.ErrorIs(t, err, ErrNoBackups, "without a manifest there is no backup")

	first, _ := f.commit()
	f.add(floats("a", day0+day, day0+day+1))
	second, _ := f.commit()
	third, _ := f.commit()
	f.flipBit(third.Key)
	c := f.open(newest).Cluster
	require.Equal(t, "prod", c.Name)
	require.Equal(t, first.Time, f.open(second.Time-1).Manifest.Time)
	require.Equal(t, second.Time, f.open(second.Time).Manifest.Time)
	_, err = c.Open(t.Context(), first.Time-1)
	require.ErrorIs(t, err, ErrTooEarly)

	f.remove(first.Key)
	history, err := c.History(t.Context(), 10)
	require.NoError(t, err)
	require.Len(t, history, 2)
	require.Equal(t, series.Span{Mint: day0, Maxt: day0 + day + 1}, history[0].Span)
	require.EqualValues(t, 3, history[0].Samples)
	require.ErrorIs(t, history[1].Err, archive.ErrCorrupt)

	f.flipBit(second.Key)
	_, err = c.Open(t.Context(), newest)
	require.ErrorContains(t, err, "no manifest can be read")

	inside, err := bucket.Open(bucket.Config{URL: f.path("")})
	require.NoError(t, err)
	_, err = NewSource(inside, Options{}).Clusters(t.Context())
	require.ErrorContains(t, err, "name its parent")
}
