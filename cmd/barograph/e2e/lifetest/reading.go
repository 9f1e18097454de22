package lifetest

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"math"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"

	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// allSeries selects what the test has written, without the series that scrapes and pushes add.
const allSeries = `{group!=""}`

// storedChunks is what a node has in its chunks.
type storedChunks struct {
	contents
	// windows has the widest window of each series, which is 0 for raw samples.
	windows map[key]time.Duration
}

// readChunks is the only reader that returns deltas and start timestamps as they are stored.
func (l *life) readChunks(node string) storedChunks {
	params := url.Values{"match[]": {allSeries}, "start": {"0"}, "end": {seconds(time.Now().Add(day).UnixMilli())}}
	all, err := bundle.Decode(l.succeed(node, request{method: http.MethodGet, path: "/api/v1/export/chunks?" + params.Encode()}), nil)
	l.must(err, "decode the chunks of "+node)

	got := storedChunks{contents{}, map[key]time.Duration{}}
	for _, s := range all {
		k := keyOf(s.Labels.Labels(&labels.ScratchBuilder{}))
		got.windows[k] = time.Duration(chunk.Coarsest(s.Chunks)) * time.Millisecond

		it := chunk.NewIterator(s.Chunks)
		for it.Next() != chunkenc.ValNone {
			got.contents[k] = append(got.contents[k], newStored(it.Sample()))
		}
		l.must(it.Err(), "decode the chunks of "+k.String())
	}
	return got
}

// readRemotely returns the response to a remote read of all series.
func (l *life) readRemotely(node string, as prompb.ReadRequest_ResponseType) []byte {
	query := &prompb.Query{EndTimestampMs: math.MaxInt64, Matchers: []*prompb.LabelMatcher{{Type: prompb.LabelMatcher_NEQ, Name: "group"}}}
	req := &prompb.ReadRequest{Queries: []*prompb.Query{query}, AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{as}}
	return l.succeed(node, l.snappyRequest("/api/v1/read", "application/x-protobuf", req))
}

func (l *life) readStream(node string) contents {
	got := contents{}
	for body := l.readRemotely(node, prompb.ReadRequest_STREAMED_XOR_CHUNKS); len(body) > 0; {
		// A frame has its size, a checksum and a message.
		size, n := binary.Uvarint(body)
		begin := n + crc32.Size
		var frame prompb.ChunkedReadResponse
		l.must(frame.Unmarshal(body[begin:][:size]), "decode a frame of a remote read")
		body = body[begin:][size:]

		for _, s := range frame.ChunkedSeries {
			k := keyOf(s.ToLabels(&labels.ScratchBuilder{}, nil))
			for _, c := range s.Chunks {
				decoded, err := chunkenc.FromData(chunkenc.Encoding(c.Type), c.Data)
				l.must(err, "decode a chunk of a remote read")
				got[k] = l.appendSamples(got[k], decoded.Iterator(nil))
			}
		}
	}
	return got
}

func (l *life) readSamples(node string) contents {
	body, err := s2.Decode(nil, l.readRemotely(node, prompb.ReadRequest_SAMPLES))
	l.must(err, "decompress a remote read")
	var resp prompb.ReadResponse
	l.must(resp.Unmarshal(body), "decode a remote read")

	got := contents{}
	for _, s := range resp.Results[0].Timeseries {
		k := keyOf(s.ToLabels(&labels.ScratchBuilder{}, nil))
		for _, sample := range s.Samples {
			got[k] = append(got[k], newStored(series.Sample{T: sample.Timestamp, V: sample.Value}))
		}
		for _, h := range s.Histograms {
			sample := series.Sample{T: h.Timestamp, H: h.ToIntHistogram()}
			if h.IsFloatHistogram() {
				sample.FH = h.ToFloatHistogram()
			}
			got[k] = append(got[k], newStored(sample))
		}
	}
	got.sort()
	return got
}

func (c contents) sort() {
	for _, samples := range c {
		slices.SortFunc(samples, func(a, b stored) int { return cmp.Compare(a.T, b.T) })
	}
}

// readBlocks reads an export with Prometheus' own code.
func (l *life) readBlocks(dir string) contents {
	indexes, err := filepath.Glob(filepath.Join(dir, "*", "index"))
	l.must(err, "list the blocks")

	got := contents{}
	for _, path := range indexes {
		l.readBlock(filepath.Dir(path), got)
	}
	got.sort()
	return got
}

func (l *life) readBlock(dir string, into contents) {
	indexFile, err := index.NewFileReader(filepath.Join(dir, "index"), index.DecodePostingsRaw)
	l.must(err, "open an index")
	defer func() { l.must(indexFile.Close(), "close an index") }()
	chunkFiles, err := chunks.NewDirReader(filepath.Join(dir, "chunks"), nil)
	l.must(err, "open the chunks of a block")
	defer func() { l.must(chunkFiles.Close(), "close the chunks of a block") }()

	postings := indexFile.PostingsForAllLabelValues(l.t.Context(), "group")
	for postings.Next() {
		var name labels.ScratchBuilder
		var metas []chunks.Meta
		l.must(indexFile.Series(postings.At(), &name, &metas), "read a series of a block")

		k := keyOf(name.Labels())
		for _, meta := range metas {
			c, _, err := chunkFiles.ChunkOrIterable(meta)
			l.must(err, "read an exported chunk of "+k.String())
			into[k] = l.appendSamples(into[k], c.Iterator(nil))
		}
	}
	l.must(postings.Err(), "list the series of a block")
}

func (l *life) appendSamples(dst []stored, it chunkenc.Iterator) []stored {
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		var s series.Sample
		switch kind {
		case chunkenc.ValHistogram:
			s.T, s.H = it.AtHistogram(nil)
		case chunkenc.ValFloatHistogram:
			s.T, s.FH = it.AtFloatHistogram(nil)
		default:
			s.T, s.V = it.At()
		}
		dst = append(dst, newStored(s))
	}
	l.must(it.Err(), "decode a chunk with Prometheus' code")
	return dst
}
