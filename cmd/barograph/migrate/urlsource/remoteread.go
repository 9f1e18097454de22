package urlsource

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	remoteRead = "remote read"
	readPath   = "/api/v1/read"

	// maxFrameBytes limits a frame of chunks. Servers aim for 1 MiB.
	maxFrameBytes = 8 << 20
	// maxSamplesBytes limits a response with single samples after decompression, and maxSeriesBytes one series in it.
	maxSamplesBytes = 64 << 20
	maxSeriesBytes  = 2 << 20
)

var (
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
	matcherTypes = map[labels.MatchType]prompb.LabelMatcher_Type{
		labels.MatchEqual: prompb.LabelMatcher_EQ, labels.MatchNotEqual: prompb.LabelMatcher_NEQ,
		labels.MatchRegexp: prompb.LabelMatcher_RE, labels.MatchNotRegexp: prompb.LabelMatcher_NRE,
	}
)

// read makes one request by remote read. If a Barograph refuses it for lack of samples, read asks for the remaining ones, and the
// caller's policy decides about them. Other servers never get that parameter, since they would not say what they leave out.
func (s *Source) read(ctx context.Context, q query, visit Visitor) (coverage.Coverage, error) {
	covered, refusal := s.readWith(ctx, q, nil, visit)
	if unavailable, _ := errors.AsType[unavailableError](refusal); !unavailable.offersPartial {
		return covered, refusal
	}

	covered, err := s.readWith(ctx, q, url.Values{"partial_response": {"true"}}, visit)
	if err == nil && coverage.Import.Check(covered) != nil { // The refusal is retried until the replicas are back.
		return coverage.Coverage{}, refusal
	}
	return covered, err
}

func (s *Source) readWith(ctx context.Context, q query, params url.Values, visit Visitor) (coverage.Coverage, error) {
	asked := &prompb.Query{StartTimestampMs: q.span.Mint, EndTimestampMs: q.span.Maxt}
	for _, m := range q.matchers {
		asked.Matchers = append(asked.Matchers, &prompb.LabelMatcher{Type: matcherTypes[m.Type], Name: m.Name, Value: m.Value})
	}
	encoded, err := (&prompb.ReadRequest{
		Queries:               []*prompb.Query{asked},
		AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{prompb.ReadRequest_STREAMED_XOR_CHUNKS, prompb.ReadRequest_SAMPLES},
	}).Marshal()
	if err != nil {
		return coverage.Coverage{}, httpretry.Permanent(err)
	}

	header := http.Header{
		"Content-Type": {"application/x-protobuf"}, "Content-Encoding": {"snappy"}, "Accept-Encoding": {"snappy"},
		"X-Prometheus-Remote-Read-Version": {"0.1.0"},
	}
	return s.do(ctx, request{path: readPath, query: params, header: header, body: snappy.Encode(nil, encoded)}, func(h http.Header, from io.Reader) error {
		switch kind := h.Get("Content-Type"); {
		case strings.HasPrefix(kind, "application/x-streamed-protobuf"):
			return s.decodeFrames(from, visit)
		case strings.HasPrefix(kind, "application/x-protobuf"):
			return s.decodeSamples(from, visit)
		default:
			return httpretry.Permanent(fmt.Errorf("the response has the content type %q", kind))
		}
	})
}

// decodeFrames reads a streamed response. A frame has its length, a checksum and a ChunkedReadResponse.
func (s *Source) decodeFrames(from io.Reader, visit Visitor) error {
	r := bufio.NewReader(from)
	var frame []byte
	for {
		if _, err := r.Peek(1); errors.Is(err, io.EOF) {
			return nil
		}

		// Prometheus appends the text of a late error to its frames.
		size, err := binary.ReadUvarint(r)
		if err == nil && size > maxFrameBytes {
			return fmt.Errorf("%w: a frame has %d bytes, and the limit is %d", errTooLarge, size, maxFrameBytes)
		}
		if err == nil {
			frame = append(frame[:0], make([]byte, crc32.Size+size)...)
			_, err = io.ReadFull(r, frame)
		}
		if err != nil {
			return fmt.Errorf("%w: it ends within a frame: %w", errCut, err)
		}
		message := frame[crc32.Size:]
		if binary.BigEndian.Uint32(frame) != crc32.Checksum(message, castagnoli) {
			return fmt.Errorf("%w: a frame has a wrong checksum", errCut)
		}

		var response prompb.ChunkedReadResponse
		if err := response.Unmarshal(message); err != nil {
			return httpretry.Permanent(fmt.Errorf("decode a frame: %w", err))
		}
		for _, one := range response.ChunkedSeries {
			if err := s.visitChunks(one, visit); err != nil {
				return err
			}
		}
	}
}

func (s *Source) visitChunks(one *prompb.ChunkedSeries, visit Visitor) error {
	ls := labelsOf(one.Labels)
	all := make([]chunk.Chunk, 0, len(one.Chunks))
	for _, c := range one.Chunks {
		converted, err := s.converter.Convert(chunkenc.Encoding(c.Type), c.Data, chunks.Meta{MinTime: c.MinTimeMs, MaxTime: c.MaxTimeMs})
		if err != nil {
			s.opts.Lost(fmt.Errorf("a chunk of %s: %w", ls, err))
		} else if converted.Samples > 0 {
			all = append(all, converted)
		}
	}
	if len(all) == 0 {
		return nil
	}
	chunk.Sort(all)
	return visit(ls, all)
}

func labelsOf(pairs []prompb.Label) labels.Labels {
	b := labels.NewScratchBuilder(len(pairs))
	for _, l := range pairs {
		if l.Value != "" {
			b.Add(l.Name, l.Value)
		}
	}
	b.Sort()
	return b.Labels()
}

// decodeSamples reads a ReadResponse, which is all that Cortex and old servers can send.
func (s *Source) decodeSamples(from io.Reader, visit Visitor) error {
	compressed, err := readAtMost(from, maxSamplesBytes)
	if err != nil {
		return err
	}
	if size, _ := snappy.DecodedLen(compressed); size > maxSamplesBytes { // Decode reports any error.
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", errTooLarge, size, maxSamplesBytes)
	}
	response, err := snappy.Decode(nil, compressed)
	if err != nil {
		return fmt.Errorf("%w: %w", errCut, err)
	}

	// Decoded as a whole, it would take many times its size.
	return eachMessage(response, func(result []byte) error {
		return eachMessage(result, func(encoded []byte) error {
			if len(encoded) > maxSeriesBytes {
				return fmt.Errorf("%w: a series has %d bytes, and the limit is %d", errTooLarge, len(encoded), maxSeriesBytes)
			}
			var one prompb.TimeSeries
			if err := one.Unmarshal(encoded); err != nil {
				return httpretry.Permanent(fmt.Errorf("decode a series: %w", err))
			}
			return s.visitSamples(labelsOf(one.Labels), samplesOf(&one), visit)
		})
	})
}

// eachMessage calls f with each value of field 1 of a protobuf message.
func eachMessage(message []byte, f func([]byte) error) error {
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return httpretry.Permanent(fmt.Errorf("decode the response: %w", protowire.ParseError(size)))
		}
		if number == 1 && kind == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeBytes(message[tagSize:])
			if err := f(value); err != nil {
				return err
			}
		}
		message = message[size:]
	}
	return nil
}

func samplesOf(one *prompb.TimeSeries) []series.Sample {
	all := make([]series.Sample, 0, len(one.Samples)+len(one.Histograms))
	for _, sample := range one.Samples {
		all = append(all, series.Sample{T: sample.Timestamp, V: sample.Value})
	}
	for _, h := range one.Histograms {
		if h.IsFloatHistogram() {
			all = append(all, series.Sample{T: h.Timestamp, FH: h.ToFloatHistogram()})
		} else {
			all = append(all, series.Sample{T: h.Timestamp, H: h.ToIntHistogram()})
		}
	}
	return all
}

// visitSamples encodes samples that may be in any order. Of those with the same timestamp it keeps the one that a node would.
func (s *Source) visitSamples(ls labels.Labels, samples []series.Sample, visit Visitor) error {
	encoded, err := chunk.FromSamples(samples)
	if err != nil {
		s.opts.Lost(fmt.Errorf("samples of %s: %w", ls, err))
		return nil
	}
	if len(encoded) == 0 {
		return nil
	}
	s.duplicates += int64(len(samples)) - chunk.CountSamples(encoded)
	return visit(ls, encoded)
}
