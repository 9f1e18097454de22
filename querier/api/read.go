package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/series"
)

// turn waits in the queue until a remote read may run. The caller must call done.
func (a *API) turn(ctx context.Context) (done func(), err error) {
	start := time.Now()
	leave, err := a.reads(ctx)
	a.metrics.readWait.Observe(time.Since(start).Seconds())
	if err != nil {
		return nil, err
	}
	a.metrics.readBusy.Inc()
	return func() {
		a.metrics.readBusy.Dec()
		leave()
	}, nil
}

// read answers Prometheus' remote-read protocol.
func (a *API) read(w http.ResponseWriter, r *http.Request) error {
	done, err := a.turn(r.Context())
	if err != nil {
		return err
	}
	defer done()

	body, err := readBody(r)
	if err != nil {
		return err
	}
	req, err := decodeRead(querier.AccountOf(r.Context()), body, readLimits{bytes: a.opts.MaxReadBytes, selectors: a.opts.MaxReadSelectors})
	if err != nil {
		return err
	}
	typ, err := negotiate(req.AcceptedResponseTypes)
	if err != nil {
		return err
	}
	external := a.opts.ExternalLabels()
	if typ == prompb.ReadRequest_STREAMED_XOR_CHUNKS {
		return a.streamChunks(r.Context(), w, req.Queries, external)
	}
	return a.readSamples(r.Context(), w, req.Queries, external)
}

// readSamples responds with one message that has all samples.
func (a *API) readSamples(ctx context.Context, w http.ResponseWriter, queries []*prompb.Query, external labels.Labels) error {
	c := sampleCount{account: querier.AccountOf(ctx), left: a.opts.MaxReadSamples, limit: a.opts.MaxReadSamples}
	var plain []byte
	for _, q := range queries {
		start := len(plain)
		withResult, err := a.appendResult(ctx, plain, q, external, &c)
		if err != nil {
			return err
		}
		plain = enclose(withResult, start, responseResults)
	}

	if s2.MaxEncodedLen(len(plain)) < 0 {
		return failf(badData, "a response of %d bytes is too large for snappy; request STREAMED_XOR_CHUNKS", len(plain))
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
	w.Header().Set("Content-Encoding", "snappy")
	for part := range slices.Chunk(s2.EncodeSnappy(nil, plain), spillBytes) {
		if _, err := w.Write(part); err != nil {
			a.metrics.dropped.Inc()
			break
		}
	}
	return nil
}

// selectRead returns the series of one query. Clients merge the series of several servers, so these are sorted.
func (a *API) selectRead(ctx context.Context, query *prompb.Query, external labels.Labels) (*querier.Selection, error) {
	ms, err := a.readMatchers(ctx, query.Matchers, external)
	if err != nil {
		return nil, err
	}
	return a.opts.Engine.Select(ctx, querier.SelectRequest{
		Span: spanOf(query), Selectors: [][]*labels.Matcher{ms}, Sorted: true, LabelsOnly: query.GetHints().GetFunc() == "series",
	})
}

// spanOf returns the times of a query. Those of its hints may be incomplete.
func spanOf(query *prompb.Query) series.Span {
	return series.Span{Mint: query.StartTimestampMs, Maxt: query.EndTimestampMs}
}

// appendResult appends the fields of the QueryResult of one query.
func (a *API) appendResult(ctx context.Context, dst []byte, query *prompb.Query, external labels.Labels, c *sampleCount) ([]byte, error) {
	found, err := a.selectRead(ctx, query, external)
	if err != nil {
		return nil, err
	}
	defer found.Close()

	added := series.FromLabels(nil, external)
	var it merge.SampleIterator
	var message []byte
	for _, s := range found.Series {
		if a.omits(s.Labels, "remote_read") {
			continue
		}
		message = appendLabelFields(message[:0], s.Labels, added)
		if err := c.account.Take(readCopies*int64(len(message)), remoteRead); err != nil {
			return nil, err
		}
		it.Reset(ctx, s.Chunks, spanOf(query))
		message, err = appendSampleFields(message, &it, c)
		if err != nil {
			return nil, err
		}

		// Append would grow a large slice by only a quarter, and so copy it five times as much.
		if cap(dst)-len(dst) < maxFieldHeader+len(message) {
			dst = slices.Grow(dst, len(dst)+len(message))
		}
		dst = protowire.AppendBytes(protowire.AppendTag(dst, resultSeries, protowire.BytesType), message)
	}
	return dst, nil
}

// A response with all samples needs its memory four times: in a slice that doubles, in the previous slice, and compressed.
const (
	readCopies         = 4
	readSampleBytes    = readCopies * 18
	readHistogramBytes = 2048
	remoteRead         = "an answer to a remote read"
)

// sampleCount enforces the limits on the samples of a response.
type sampleCount struct {
	account     *querier.Account
	left, limit int
	taken       int64 // bytes taken in advance for the next samples
}

// next counts a sample of this size.
func (c *sampleCount) next(bytes int64) error {
	if c.left--; c.left < 0 {
		return failf(badData, "exceeded sample limit (%d)", c.limit)
	}
	if c.taken -= bytes; c.taken >= 0 {
		return nil
	}
	const atOnce = 64 << 10
	c.taken += atOnce
	return c.account.Take(atOnce, remoteRead)
}

// appendSampleFields appends the samples and the histograms of a TimeSeries.
func appendSampleFields(dst []byte, it *merge.SampleIterator, c *sampleCount) ([]byte, error) {
	var histograms []byte // They follow all floats.
	for typ := it.Next(); typ != chunkenc.ValNone; typ = it.Next() {
		if typ == chunkenc.ValFloat {
			if err := c.next(readSampleBytes); err != nil {
				return nil, err
			}
			t, v := it.At()
			dst = appendSampleField(dst, t, v)
			continue
		}

		if err := c.next(readHistogramBytes); err != nil {
			return nil, err
		}
		var h prompb.Histogram
		if typ == chunkenc.ValHistogram {
			h = prompb.FromIntHistogram(it.AtHistogram(nil))
		} else {
			h = prompb.FromFloatHistogram(it.AtFloatHistogram(nil))
		}
		var err error
		histograms, err = appendMessageField(histograms, seriesHistograms, &h)
		if err != nil {
			return nil, err
		}
	}
	return append(dst, histograms...), it.Err()
}

// omits reports whether a series has deltas, and counts it then. A receiver would compute wrong rates from them.
func (a *API) omits(ls series.Labels, from string) bool {
	delta := ls.IsDelta()
	if delta && a.opts.OmittedDeltas != nil {
		a.opts.OmittedDeltas(from)
	}
	return delta
}
