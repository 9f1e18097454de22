package wire

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

var someRange = feed.TimeRange{Mint: -5, Maxt: 1e12, Partitions: feed.OnePartition(7)}

func someSeries() chunk.SeriesSet {
	ls := series.FromStrings("__name__", "up")
	c, _ := chunk.EncodeFloats(nil, []int64{1, 2, 3}, []float64{1, 1.5, 2})
	return chunk.SetOf([]chunk.Series{{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{c}}})
}

func FuzzRequest(f *testing.F) {
	for _, q := range []Request{
		{Cursor: []byte("cursor")},
		{Session: 1, Records: 2, MaxBytes: 3, TimeRanges: []feed.TimeRange{someRange, someRange}},
		{Stored: true, TimeRanges: []feed.TimeRange{someRange}},
		{Stored: true, Paged: true, From: 0x0701, TimeRanges: []feed.TimeRange{someRange}},
		{Digest: &someRange},
		{Catalog: &catalog.Digests{1}},
	} {
		f.Add(q.Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := DecodeRequest(b); err == nil {
			again, err := DecodeRequest(q.Append(nil))
			require.NoError(t, err)
			require.Equal(t, q.Append(nil), again.Append(nil))
		}
	})
}

func FuzzResponse(f *testing.F) {
	var samples, withCatalog bytes.Buffer
	w := NewWriter(&samples, func() error { return nil }, "east")
	_, err := NewPacker().Pack(someSeries(), someRange.Span, w.Record)
	require.NoError(f, errors.Join(err, w.Changes(Changes{Stamp: []byte{1}, Changed: []series.Span{someRange.Span}}), w.Anew(),
		w.Deleted(feed.Deletion{Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "a", "b.*")}}),
		w.NextPage(0x0701),
		w.Read(1, someRange.Partitions, true), w.Digests(&feed.Digests{7: {Samples: 1, Sum: 2}}, someRange.Partitions), w.End()))
	f.Add(samples.Bytes())
	w = NewWriter(&withCatalog, func() error { return nil }, "east")
	require.NoError(f, errors.Join(w.Catalog(CatalogHeader{ClusterID: "id", Differing: 1}, &catalog.Catalog{}), w.End()))
	f.Add(withCatalog.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, _, err := NewReader(bytes.NewReader(b))
		if err != nil {
			return
		}
		if h, _, err := r.Catalog(); err == nil {
			require.NotNil(t, h)
		}
		r, _, err = NewReader(bytes.NewReader(b))
		for u := NewUnpacker(); err == nil; {
			var e Event
			if e, err = r.Next(); err != nil || e.Record == nil {
				continue
			}
			if frame, err := u.Unpack(e.Record); err == nil {
				for _, ref := range frame.Refs {
					require.NoError(t, u.Labels()[ref.Index()].Validate())
				}
			} else {
				return
			}
		}
		if errors.Is(err, io.EOF) {
			require.Contains(t, b, byte(frameEnd), "a response that is cut off must not look complete")
		}
	})
}

// FuzzStored tries each input as a block, and as the contents of one.
func FuzzStored(f *testing.F) {
	require.NoError(f, new(Blocks).Pack(someSeries(), someRange.Span, func(block []byte) error {
		text, err := blockDecoder().DecodeAll(block, nil)
		f.Add(text)
		f.Add(bytes.Clone(block))
		return err
	}))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, block := range [][]byte{b, blockEncoder().EncodeAll(b, nil)} {
			for s := StoredIn([][]byte{block}); s.Next(); {
				require.NoError(t, s.At().Labels.Validate())
			}
		}
	})
}
