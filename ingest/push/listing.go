package push

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/expose"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/scope"
)

// scrapeTimeoutHeader is sent by Prometheus and the scrapers that imitate it.
const scrapeTimeoutHeader = "X-Prometheus-Scrape-Timeout-Seconds"

// Listing is a kind of response that shows all groups. Nodes send it to each other as a byte.
type Listing byte

const (
	// TextListing is GET /metrics of the push port.
	TextListing Listing = iota
	// JSONListing is GET /api/v1/metrics.
	JSONListing
	// ScrapeListing is GET /metrics with all series that queries find. A scraper ends those that it misses even once, so it would
	// get gaps until a group is known to be shared. Release 0.8.0 answers it like TextListing.
	ScrapeListing
)

// Metrics answers GET /metrics of the push port with what was pushed. With the parameter timestamps=true, it shows the timestamps
// under which that is stored.
func (g *Gateway) Metrics(w http.ResponseWriter, r *http.Request) {
	timestamps, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("timestamps"), "false"))
	if err != nil {
		http.Error(w, "the parameter timestamps must be true or false", http.StatusBadRequest)
		return
	}
	listing := TextListing
	if r.Header.Get(scrapeTimeoutHeader) != "" {
		listing = ScrapeListing
	}

	g.serveListing(w, r, "text/plain; version=0.0.4; charset=utf-8", func(ctx context.Context) (func(io.Writer) error, error) {
		others, err := g.opts.otherParts(ctx, listing)
		if err != nil {
			return nil, err
		}
		text, err := g.text(ctx, listing, others)
		return func(w io.Writer) error { return text.Write(w, timestamps) }, err
	})
}

// API answers GET /api/v1/metrics of the push port.
func (g *Gateway) API(w http.ResponseWriter, r *http.Request) {
	g.serveListing(w, r, "application/json", func(ctx context.Context) (func(io.Writer) error, error) {
		others, err := g.opts.otherParts(ctx, JSONListing)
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

// writePart writes what a listing shows of this node's groups, with timestamps.
func (g *Gateway) writePart(ctx context.Context, w io.Writer, listing Listing) error {
	if listing == JSONListing {
		list, err := g.list(ctx, nil)
		if err == nil {
			_, err = io.Copy(w, list.Reader())
		}
		return err
	}
	text, err := g.text(ctx, listing, nil)
	if err != nil {
		return err
	}
	return text.Write(w, true)
}

// text collects the parts of other nodes and this node's groups, in the text format.
func (g *Gateway) text(ctx context.Context, listing Listing, others []*expose.Spool) (*expose.Text, error) {
	text := expose.NewText(taker(ctx))
	for _, part := range others {
		if err := text.AddPart(part.Reader()); err != nil {
			return nil, err
		}
	}
	if err := g.eachSnapshot(ctx, listing, text.AddGroup); err != nil {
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
	return list, g.eachSnapshot(ctx, JSONListing, list.AddGroup)
}

// eachSnapshot calls add for all groups in the scope of the context, in their order.
func (g *Gateway) eachSnapshot(ctx context.Context, listing Listing, add func(*group.Snapshot) error) error {
	keys := g.keys(scope.Of(ctx))
	slices.Sort(keys)
	for _, key := range keys {
		snapshot, err := g.snapshot(ctx, key, listing)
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
func (g *Gateway) snapshot(ctx context.Context, key grouping.Group, listing Listing) (*group.Snapshot, error) {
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
	return e.Snapshot(listing == ScrapeListing), nil
}

// respond answers with data as the API of a Pushgateway does.
func respond(w http.ResponseWriter, data any, warnings ...string) {
	envelope.Write(w, http.StatusOK, envelope.Sorted(envelope.Success(data, warnings...)))
}
