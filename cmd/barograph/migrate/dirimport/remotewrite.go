package dirimport

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// maxRequestSamples is the most samples in one remote-write request.
const maxRequestSamples = 20_000

// remoteWriter sends what chunks do not carry: exemplars and the state of alerts.
type remoteWriter struct {
	ctx     context.Context
	server  Server
	symbols writev2.SymbolsTable
	batch   []writev2.TimeSeries // series of the next request
	floats  []writev2.Sample     // memory for the float samples in batch
	samples int                  // number of samples in batch
}

func newRemoteWriter(ctx context.Context, server Server) *remoteWriter {
	return &remoteWriter{ctx: ctx, server: server, symbols: writev2.NewSymbolTable()}
}

// addSamples adds floats of a series to the batch, and sends the batch whenever it is full.
func (w *remoteWriter) addSamples(ls series.Labels, samples iter.Seq[series.Sample]) error {
	one := writev2.TimeSeries{}
	for s := range samples {
		if one.LabelsRefs == nil {
			one.LabelsRefs = w.refs(ls)
		}
		w.floats = append(w.floats, writev2.Sample{Timestamp: s.T, Value: s.V})
		one.Samples = w.floats[len(w.floats)-len(one.Samples)-1:]
		if w.samples++; w.samples == maxRequestSamples {
			w.batch = append(w.batch, one)
			if err := w.Flush(); err != nil {
				return err
			}
			one = writev2.TimeSeries{}
		}
	}
	if one.LabelsRefs != nil {
		w.batch = append(w.batch, one)
	}
	return nil
}

func (w *remoteWriter) refs(ls series.Labels) (refs []uint32) {
	for name, value := range ls.All() {
		refs = append(refs, w.symbols.Symbolize(string(name)), w.symbols.Symbolize(string(value)))
	}
	return refs
}

// Flush sends the batch. If the server rejects some samples, the import continues with the next request.
func (w *remoteWriter) Flush() error {
	if len(w.batch) == 0 {
		return nil
	}
	err := w.server.Write(w.ctx, &writev2.Request{Symbols: w.symbols.Symbols(), Timeseries: w.batch})
	if err != nil && !isRefused(err) {
		return err
	}
	w.symbols.Reset()
	w.batch, w.floats, w.samples = w.batch[:0], w.floats[:0], 0
	return nil
}

// sendMetadata sends the metadata of a store.
func (im *importer) sendMetadata(ctx context.Context, s *store) error {
	for batch := range slices.Chunk(s.db.Metadata(ctx), maxRequestSamples) {
		request := &prompb.WriteRequest{}
		for _, m := range batch {
			request.Metadata = append(request.Metadata, prompb.MetricMetadata{
				Type: prompb.FromMetadataType(model.MetricType(m.Type)), MetricFamilyName: m.Metric, Help: m.Help, Unit: m.Unit,
			})
		}
		if err := im.Server.Write(ctx, request); isRefused(err) {
			s.lost(fmt.Errorf("some metadata: %w", err))
		} else if err != nil {
			return fmt.Errorf("send metadata: %w", err)
		}
	}
	return nil
}

// sendExemplars sends the exemplars of a store. A server keeps only the newest, and rejects older ones, which is not
// reported as a loss.
func (im *importer) sendExemplars(ctx context.Context, s *store) error {
	span := series.Always()
	if im.Span != nil {
		span = *im.Span
	}
	all, err := s.db.Exemplars(ctx, span.Mint, span.Maxt, []*labels.Matcher{})
	if err != nil {
		return err
	}
	w := newRemoteWriter(ctx, im.Server)
	var scratch labels.ScratchBuilder
	for _, one := range all {
		if err := w.addExemplars(series.FromLabels(nil, im.relabel(one.Labels.Labels(&scratch))), one.Exemplars); err != nil {
			return fmt.Errorf("send exemplars: %w", err)
		}
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("send exemplars: %w", err)
	}
	return nil
}

func (w *remoteWriter) addExemplars(ls series.Labels, exemplars []frame.Exemplar) error {
	one := writev2.TimeSeries{LabelsRefs: w.refs(ls)}
	for _, x := range exemplars {
		one.Exemplars = append(one.Exemplars, writev2.Exemplar{LabelsRefs: w.refs(x.Labels), Value: x.V, Timestamp: x.T})
	}
	w.batch = append(w.batch, one)
	if w.samples += len(exemplars); w.samples < maxRequestSamples {
		return nil
	}
	return w.Flush()
}
