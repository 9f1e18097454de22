package api

import (
	"bytes"
	"context"
	"net/http"
	"slices"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/series"
)

// federate responds with the last sample of each selected series in an exposition format, for another Prometheus to
// scrape.
func (a *API) federate(w http.ResponseWriter, r *http.Request) error {
	req, err := newRequest(r)
	if err != nil {
		return err
	}
	sets, err := a.selectors(req)
	if err != nil {
		return err
	}
	a.countReads(r.Context(), sets...)
	last, closer, err := a.lastSamples(r.Context(), sets)
	if err != nil {
		return err
	}
	defer closer()

	format := expfmt.NegotiateAccept(r.Header, expfmt.NewFormat(expfmt.TypeProtoDelim), expfmt.NewFormat(expfmt.TypeProtoText),
		expfmt.NewFormat(expfmt.TypeProtoCompact), expfmt.NewFormat(expfmt.TypeTextPlain))
	f := newFederation(format, a.opts.ExternalLabels())
	if err := querier.AccountOf(r.Context()).Take(f.messageBytes(last), "the largest metric to federate"); err != nil {
		return err
	}

	b := newBody(w, r, http.StatusOK, string(format))
	if err := panics.Do(r.Context(), func() error { return f.write(b, last) }); err != nil {
		return a.cutOff(b, err)
	}
	if b.close() != nil {
		a.metrics.dropped.Inc()
	}
	return nil
}

// unparsable is neither a line of the text formats nor a delimited protobuf message.
const unparsable = "\x02\xff\xff federation failed; see the log of the node\n"

// cutOff ends a response after an error. If nothing was sent yet, it returns the error. Otherwise it sends something unparsable, since
// a proxy that speaks HTTP/1.0 takes a closed connection for a normal end.
func (a *API) cutOff(b *body, err error) error {
	if !b.sent {
		b.discard()
		return err
	}
	a.opts.Logger.Error("federation was cut off", "err", err)

	response := http.NewResponseController(b.w)
	b.buf = append(b.buf, unparsable...)
	if b.close() == nil {
		_ = response.Flush() // If that fails, the client is gone.
	}
	panic(http.ErrAbortHandler)
}

// federatedSample is the last sample of a series. Its Metric is empty.
type federatedSample struct {
	promql.Sample
	name   []byte
	labels series.Labels
}

// lastSamples returns the last sample of each series, sorted by name and labels. It leaves out series that have no name or end with
// a stale marker, which no format can express. The samples are valid until closer is called.
func (a *API) lastSamples(ctx context.Context, sets [][]*labels.Matcher) (last []*federatedSample, closer func(), err error) {
	ctx, done, err := a.opts.Engine.Turn(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer done()

	now := a.opts.Clock.Now().UnixMilli()
	within := series.Span{Mint: now - a.opts.LookbackDelta.Milliseconds(), Maxt: now}
	found, err := a.opts.Engine.Select(ctx, querier.SelectRequest{Span: within, Selectors: sets, Latest: true, Sorted: true})
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			found.Close()
		}
	}()
	defer panics.Recover(ctx, &err)

	samples := make([]federatedSample, len(found.Series))
	last = make([]*federatedSample, 0, len(found.Series))
	var it merge.SampleIterator
	for i, s := range found.Series {
		if a.omits(s.Labels, "federation") {
			continue
		}
		it.Reset(ctx, s.Chunks, within)
		sample, err := lastSample(&it)
		if err != nil {
			return nil, nil, err
		}

		samples[i] = federatedSample{Sample: sample, name: s.Labels.Get(model.MetricNameLabel), labels: s.Labels}
		if sample.T != noSample && samples[i].name != nil {
			last = append(last, &samples[i])
		}
	}

	// They are in this order already, unless a label precedes the name.
	slices.SortStableFunc(last, func(x, y *federatedSample) int { return bytes.Compare(x.name, y.name) })
	return last, found.Close, nil
}

// noSample is the time of a missing sample.
const noSample = -1 << 63

func lastSample(it chunkenc.Iterator) (promql.Sample, error) {
	s := promql.Sample{T: noSample}
	var h *histogram.FloatHistogram // reused from sample to sample
	for typ := it.Next(); typ != chunkenc.ValNone; typ = it.Next() {
		if typ == chunkenc.ValFloat {
			s.H = nil
			s.T, s.F = it.At()
			continue
		}
		s.T, h = it.AtFloatHistogram(h)
		s.H = h
	}
	if s.H == nil && value.IsStaleNaN(s.F) || s.H != nil && value.IsStaleNaN(s.H.Sum) {
		s.T = noSample
	}
	return s, it.Err()
}
