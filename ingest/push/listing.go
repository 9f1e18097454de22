package push

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/push/internal/expose"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/envelope"
	"github.com/barograph-db/barograph/storage/scope"
)

// scrapeTimeoutHeader is sent by Prometheus and the scrapers that imitate it.
const scrapeTimeoutHeader = "X-Prometheus-Scrape-Timeout-Seconds"

// Metrics answers GET /metrics of the push port with what was pushed. Only scrapers get the timestamps under which that is stored,
// since scripts that were written for a Pushgateway take the last field of a line for its value.
func (g *Gateway) Metrics(w http.ResponseWriter, r *http.Request) {
	timestamps := r.Header.Get(scrapeTimeoutHeader) != ""
	g.serveListing(w, r, "text/plain; version=0.0.4; charset=utf-8", func(ctx context.Context) (func(io.Writer) error, error) {
		others, err := g.opts.otherParts(ctx, false)
		if err != nil {
			return nil, err
		}
		text, err := g.text(ctx, others)
		return func(w io.Writer) error { return text.Write(w, timestamps) }, err
	})
}

// API answers GET /api/v1/metrics of the push port.
func (g *Gateway) API(w http.ResponseWriter, r *http.Request) {
	g.serveListing(w, r, "application/json", func(ctx context.Context) (func(io.Writer) error, error) {
		others, err := g.opts.otherParts(ctx, true)
		if err != nil {
			return nil, err
		}
		list, err := g.list(ctx, others)
		return func(w io.Writer) error {
			_, err := io.Copy(w, io.MultiReader(strings.NewReader(`{"data":`), list.Reader(), strings.NewReader(`,"status":"success"}`+"\n")))
			return err
		}, err
	})
}

// serveListing sends a response that prepare has collected. No group is held by then.
func (g *Gateway) serveListing(w http.ResponseWriter, r *http.Request, contentType string, prepare func(context.Context) (func(io.Writer) error, error)) {
	w.Header().Set("Content-Type", contentType)
	if r.Method == http.MethodHead {
		return
	}
	ctx, release := g.accounted(r.Context())
	defer release()
	write, err := prepare(ctx)
	if err != nil {
		http.Error(w, err.Error(), g.statusOf(err))
		return
	}

	hurry(w)
	w.Header().Add("Vary", "Accept-Encoding")
	if acceptsGzip(r) {
		w.Header().Set("Content-Encoding", "gzip")
		err = writeGzip(w, write)
	} else {
		err = write(w)
	}
	if err != nil { // The client must not take a part of the groups for all of them.
		panic(http.ErrAbortHandler)
	}
}

func acceptsGzip(r *http.Request) bool {
	for accepted := range strings.SplitSeq(strings.Join(r.Header.Values("Accept-Encoding"), ","), ",") {
		name, weight, _ := strings.Cut(strings.ReplaceAll(accepted, " ", ""), ";q=")
		if strings.EqualFold(name, "gzip") {
			q, err := strconv.ParseFloat(weight, 64)
			return err != nil || q > 0
		}
	}
	return false
}

func writeGzip(w io.Writer, write func(io.Writer) error) error {
	compressor, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		return err
	}
	if err := write(compressor); err != nil {
		return err
	}
	return compressor.Close()
}

// Part is what GET /metrics of the push port shows of this node's groups, with timestamps, or with api GET /api/v1/metrics.
func (g *Gateway) Part(ctx context.Context, api bool) ([]byte, error) {
	var part bytes.Buffer
	err := g.writePart(ctx, &part, api)
	return part.Bytes(), err
}

func (g *Gateway) writePart(ctx context.Context, w io.Writer, api bool) error {
	if api {
		list, err := g.list(ctx, nil)
		if err == nil {
			_, err = io.Copy(w, list.Reader())
		}
		return err
	}
	text, err := g.text(ctx, nil)
	if err != nil {
		return err
	}
	return text.Write(w, true)
}

// text collects the parts of other nodes and this node's groups, in the text format.
func (g *Gateway) text(ctx context.Context, others []*expose.Spool) (*expose.Text, error) {
	text := expose.NewText(taker(ctx))
	for _, part := range others {
		if err := text.AddPart(part.Reader()); err != nil {
			return nil, err
		}
	}
	if err := g.eachSnapshot(ctx, text.AddGroup); err != nil {
		return nil, err
	}
	return text, text.Close()
}

// list is text in JSON.
func (g *Gateway) list(ctx context.Context, others []*expose.Spool) (*expose.List, error) {
	list := expose.NewList(taker(ctx))
	for _, part := range others {
		if err := list.AddPart(part); err != nil {
			return nil, err
		}
	}
	return list, g.eachSnapshot(ctx, list.AddGroup)
}

// eachSnapshot calls add for all groups in the scope of the context, in their order.
func (g *Gateway) eachSnapshot(ctx context.Context, add func(*group.Snapshot) error) error {
	keys := g.keys(scope.Of(ctx))
	slices.Sort(keys)
	for _, key := range keys {
		snapshot, err := g.snapshot(ctx, key)
		if snapshot != nil {
			err = add(snapshot)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// snapshot returns what a group has, or nil if it is gone, empty, or not in the scope of the context.
func (g *Gateway) snapshot(ctx context.Context, key groups.Group) (*group.Snapshot, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	e, err := g.hold(ctx, key)
	if e == nil {
		return nil, err
	}
	defer g.release(e)
	if e.Empty() || !e.Within(scope.Of(ctx)) {
		return nil, nil
	}
	return e.Snapshot(), nil
}

// respond answers with data as the API of a Pushgateway does.
func respond(w http.ResponseWriter, data any, warnings ...string) {
	envelope.Write(w, http.StatusOK, envelope.Sorted(envelope.Success(data, warnings...)))
}
