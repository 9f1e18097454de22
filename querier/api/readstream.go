package api

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net/http"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/series"
)

// frameWriter writes the frames of a streamed remote-read answer:
//
//	frame = uvarint len(message) | crc32 (Castagnoli) of message, u32 big endian | message
//
// A message is a prometheus.ChunkedReadResponse. A series may take several frames; a frame holds
// one series.
type frameWriter struct {
	w   http.ResponseWriter
	buf []byte // frames that are not sent yet
	// begun says that something was sent, so an error can't be reported any more.
	begun bool
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// write adds a frame with the fields of a ChunkedSeries. It sends the frames when they fill a buffer, since a write to the network
// costs more than encoding a series.
func (f *frameWriter) write(queryIndex int, fields []byte) error {
	var tail []byte
	if queryIndex != 0 {
		tail = protowire.AppendVarint(protowire.AppendTag(nil, frameQueryIndex, protowire.VarintType), uint64(queryIndex))
	}
	size := protowire.SizeTag(frameSeries) + protowire.SizeBytes(len(fields)) + len(tail)
	f.buf = binary.BigEndian.AppendUint32(binary.AppendUvarint(f.buf, uint64(size)), 0)

	start := len(f.buf)
	f.buf = append(appendFieldHeader(f.buf, frameSeries, len(fields)), fields...)
	f.buf = append(f.buf, tail...)
	binary.BigEndian.PutUint32(f.buf[start-crc32.Size:], crc32.Checksum(f.buf[start:], castagnoli))

	if len(f.buf) < spillBytes {
		return nil
	}
	return f.flush()
}

func (f *frameWriter) flush() error {
	if len(f.buf) == 0 {
		return nil
	}
	f.begun = true
	_, err := f.w.Write(f.buf)
	f.buf = f.buf[:0]
	return err
}

// breakOff sends a frame that lacks its last byte. Behind a proxy that speaks HTTP/1.0, a closed connection is a normal end, and
// Prometheus takes it for one anywhere but within a payload.
func (f *frameWriter) breakOff() {
	const text = "remote read failed; see the log of the node"
	frame := binary.AppendUvarint(nil, uint64(len(text)+1))
	frame = binary.BigEndian.AppendUint32(frame, 0)

	// If these fail, the client is gone.
	_, _ = f.w.Write(append(frame, text...))
	_ = http.NewResponseController(f.w).Flush()
}

// streamChunks responds with frames. An error after the first frame cuts the connection: if the response just ended, it
// would look complete.
func (a *API) streamChunks(ctx context.Context, w http.ResponseWriter, queries []*prompb.Query, external labels.Labels) error {
	w.Header().Set("Content-Type", "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse")
	f := &frameWriter{w: w}
	for i, q := range queries {
		if err := a.queryChunks(ctx, f, i, q, external); err != nil {
			if f.begun {
				a.opts.Logger.Error("streamed remote read was cut off", "query", i, "err", err)
				f.breakOff()
				panic(http.ErrAbortHandler)
			}
			return err
		}
	}
	return nil
}

func (a *API) queryChunks(ctx context.Context, f *frameWriter, index int, query *prompb.Query, external labels.Labels) (err error) {
	defer panics.Recover(ctx, &err) // The caller must break off the stream.

	found, err := a.selectRead(ctx, query, external)
	if err != nil {
		return err
	}
	defer found.Close()

	added := series.FromLabels(nil, external)
	w := seriesWriter{frames: f, queryIndex: index, maxBytes: a.opts.MaxReadFrameBytes}
	var it merge.ChunkIterator
	for _, s := range found.Series {
		if a.omits(s.Labels, "remote_read") {
			continue
		}
		w.fields = appendLabelFields(w.fields[:0], s.Labels, added)
		it.Reset(s.Chunks, spanOf(query))
		if err := w.writeChunks(&it); err != nil {
			return err
		}
	}
	return f.flush()
}

// seriesWriter writes the series of one query in frames.
type seriesWriter struct {
	frames     *frameWriter
	queryIndex int
	maxBytes   int
	fields     []byte // of the current ChunkedSeries
	chunk      prompb.Chunk
}

// writeChunks writes the series whose labels are in w.fields. Each frame has at least one chunk, and only its last chunk may exceed
// maxBytes.
func (w *seriesWriter) writeChunks(it chunks.Iterator) (err error) {
	labelBytes := len(w.fields)
	left := w.maxBytes - labelBytes
	for it.Next() {
		w.chunk, err = wireChunk(it.At())
		if err != nil {
			return err
		}
		w.fields, err = appendMessageField(w.fields, seriesChunks, &w.chunk)
		if err != nil {
			return err
		}

		left -= w.chunk.Size()
		if left <= 0 {
			if err := w.frames.write(w.queryIndex, w.fields); err != nil {
				return err
			}
			w.fields, left = w.fields[:labelBytes], w.maxBytes-labelBytes
		}
	}

	if it.Err() != nil || len(w.fields) == labelBytes {
		return it.Err()
	}
	return w.frames.write(w.queryIndex, w.fields)
}

// wireEncodings has the protocol's numbers of the encodings that every client knows. Prometheus does not promise that
// they stay equal to its own. There are newer encodings with start timestamps, but a request can't say that its sender
// knows them.
var wireEncodings = map[chunkenc.Encoding]prompb.Chunk_Encoding{
	chunkenc.EncXOR:            prompb.Chunk_XOR,
	chunkenc.EncHistogram:      prompb.Chunk_HISTOGRAM,
	chunkenc.EncFloatHistogram: prompb.Chunk_FLOAT_HISTOGRAM,
}

func wireChunk(m chunks.Meta) (prompb.Chunk, error) {
	if m.Chunk == nil {
		return prompb.Chunk{}, fmt.Errorf("chunk of [%d, %d] has no data", m.MinTime, m.MaxTime)
	}
	enc, known := wireEncodings[m.Chunk.Encoding()]
	if !known {
		return prompb.Chunk{}, fmt.Errorf("chunks of encoding %s cannot be sent", m.Chunk.Encoding())
	}
	return prompb.Chunk{MinTimeMs: m.MinTime, MaxTimeMs: m.MaxTime, Type: enc, Data: m.Chunk.Bytes()}, nil
}
