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

	"github.com/barograph-db/barograph/querier"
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
	resp := prompb.ReadResponse{Results: make([]*prompb.QueryResult, len(queries))}
	for i, q := range queries {
		result, err := a.querySamples(ctx, q, external, &c)
		if err != nil {
			return err
		}
		resp.Results[i] = result
	}
	plain, err := resp.Marshal()
	if err != nil {
		return err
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

// querySamples returns the result of one query.
func (a *API) querySamples(ctx context.Context, query *prompb.Query, external labels.Labels, c *sampleCount) (*prompb.QueryResult, error) {
	ms, err := a.readMatchers(ctx, query.Matchers, external)
	if err != nil {
		return nil, err
	}
	q, err := a.opts.Engine.Queryable().Querier(query.StartTimestampMs, query.EndTimestampMs)
	if err != nil {
		return nil, err
	}
	defer func() { _ = q.Close() }()
	result := &prompb.QueryResult{}
	set := q.Select(ctx, true, readHints(query), ms...)
	var it chunkenc.Iterator
	for set.Next() {
		s := set.At()
		if a.omits(s, "remote_read") {
			continue
		}
		if err := c.account.Take(readSeriesBytes+3*int64(s.Labels().Len())*readLabelBytes, remoteRead); err != nil {
			return nil, err
		}
		it = s.Iterator(it)
		ts := &prompb.TimeSeries{Labels: wireLabels(s.Labels(), external)}
		if err := appendSamples(ts, it, c); err != nil {
			return nil, err
		}
		result.Timeseries = append(result.Timeseries, ts)
	}
	return result, set.Err()
}

// A response with all samples needs their memory three times: as messages, as bytes, and compressed.
const (
	readSeriesBytes    = 200
	readLabelBytes     = 64
	readSampleBytes    = 64 // Slices may grow to twice the size that they need.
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

func appendSamples(ts *prompb.TimeSeries, it chunkenc.Iterator, c *sampleCount) error {
	for typ := it.Next(); typ != chunkenc.ValNone; typ = it.Next() {
		bytes := int64(readSampleBytes)
		if typ != chunkenc.ValFloat {
			bytes = readHistogramBytes
		}
		if err := c.next(bytes); err != nil {
			return err
		}
		switch typ {
		case chunkenc.ValFloat:
			t, v := it.At()
			ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: t, Value: v})
		case chunkenc.ValHistogram:
			ts.Histograms = append(ts.Histograms, prompb.FromIntHistogram(it.AtHistogram(nil)))
		case chunkenc.ValFloatHistogram:
			ts.Histograms = append(ts.Histograms, prompb.FromFloatHistogram(it.AtFloatHistogram(nil)))
		}
	}
	return it.Err()
}

// wireLabels returns the labels of a series, and the external labels that it does not have.
func wireLabels(ls, external labels.Labels) []prompb.Label {
	if external.IsEmpty() {
		return prompb.FromLabels(ls, nil)
	}
	b := labels.NewBuilder(ls)
	external.Range(func(l labels.Label) {
		if !ls.Has(l.Name) {
			b.Set(l.Name, l.Value)
		}
	})
	return prompb.FromLabels(b.Labels(), nil)
}

// omits reports whether a series has deltas, and counts it then. A receiver would compute wrong rates from them.
func (a *API) omits(s interface{ Labels() labels.Labels }, from string) bool {
	delta := s.Labels().Get(series.TemporalityLabel) == series.Delta
	if delta && a.opts.OmittedDeltas != nil {
		a.opts.OmittedDeltas(from)
	}
	return delta
}
