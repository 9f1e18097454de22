package otlp

import (
	"log/slog"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// Options of a Handler. The zero value works.
type Options struct {
	// Lookback is the lookback delta of queries; default 5 min. Samples of target_info are half of it apart.
	Lookback time.Duration
	// TypeAndUnitLabels adds the labels __type__ and __unit__.
	TypeAndUnitLabels bool
	// Logger takes warnings about senders; may be nil.
	Logger *slog.Logger
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Lookback <= 0 {
		o.Lookback = 5 * time.Minute
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Handler serves POST requests with an ExportMetricsServiceRequest.
type Handler struct {
	next        ingest.Appender
	in          *intake.Intake
	opts        Options
	metrics     *metrics
	translation atomic.Pointer[translation]
	decoders    sync.Pool
}

// New returns a Handler that writes to next, with the default settings.
func New(next ingest.Appender, in *intake.Intake, opts Options) *Handler {
	opts.EnsureDefaults()
	h := &Handler{next: next, in: in, opts: opts, metrics: newMetrics(opts.Registerer)}
	h.decoders.New = func() any { return new(decoder) }
	h.translation.Store(newTranslation(DefaultSettings(), opts.TypeAndUnitLabels))
	return h
}

// Set applies settings to later requests.
func (h *Handler) Set(s Settings) {
	if !reflect.DeepEqual(h.translation.Load().settings, s) { // With equal settings the cached series stay valid.
		h.translation.Store(newTranslation(s, h.opts.TypeAndUnitLabels))
	}
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := h.in.Begin("otlp", w, r)
	defer q.End()
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		q.Text(http.StatusMethodNotAllowed, "use POST")
		return
	}
	f, err := formatOf(r.Header.Get("Content-Type"))
	if err != nil {
		q.Fail(err)
		return
	}
	a, err := h.store(q, r, f)
	if err != nil {
		e := ingest.AsError(err)
		q.Refused(e)
		a = response{status: e.Reason.Status(), text: e.Error()}
	}
	q.Respond(a.status, string(f), f.encode(a))
}

// format is the media type of a request and its response.
type format string

const (
	protobufFormat format = "application/x-protobuf"
	jsonFormat     format = "application/json"
)

func formatOf(contentType string) (format, error) {
	media, _, err := mime.ParseMediaType(contentType)
	if f := format(media); err == nil && (f == protobufFormat || f == jsonFormat) {
		return f, nil
	}
	return "", ingest.Errorf(ingest.BadContentType, "got %q, want %s or %s", ingest.Clip(contentType), protobufFormat, jsonFormat)
}

func (h *Handler) store(q *intake.Request, r *http.Request, f format) (response, error) {
	limits := h.in.Limits().Options()
	extra, err := ingest.ExtraLabelsOf(r.URL, limits.LabelsPerSeries)
	if err != nil {
		return response{}, err
	}

	// This is the Collector's name for the framed format of Snappy, which Body recognizes by its first bytes.
	if strings.EqualFold(r.Header.Get("Content-Encoding"), "x-snappy-framed") {
		r.Header.Set("Content-Encoding", string(intake.Snappy))
	}
	enc, err := q.Encoding(intake.Identity, intake.Gzip, intake.Zstd, intake.Snappy)
	if err != nil {
		return response{}, err
	}
	body, err := q.Body(enc)
	if err != nil {
		return response{}, err
	}
	d := h.decoders.Get().(*decoder)
	defer func() {
		d.take, d.userScope, d.extra = nil, nil, ingest.ExtraLabels{}
		if d.reset(); d.small() {
			h.decoders.Put(d)
		}
	}()
	if d.mostLabels = limits.LabelsPerSeries; d.mostLabels < 0 {
		d.mostLabels = maxAttributes
	}
	d.buckets, d.take, d.most, d.lookback = limits.HistogramBuckets, q.Take, limits.DecodedBytes, h.opts.Lookback
	if f == jsonFormat {
		if body, err = fromJSON(body, limits.DecodedBytes, q.Take); err != nil {
			return response{}, err
		}
	}
	t := h.translation.Load()
	d.extra, d.writer = extra, extra.Key().Hi
	d.userScope = userscope.Of(r.Context())
	if d.userScope != nil {
		d.writer ^= t.hash.Sum([]byte(d.userScope.Key())).Hi | 1
	}
	if err := d.decode(t, body); err != nil {
		d.seen.Unmark(d.marks)
		return response{}, err
	}
	h.metrics.labelCacheMisses.Add(float64(d.foldDeltas()))
	d.batch.FromSender = true
	res, err := extra.Append(r.Context(), h.next, &d.batch)
	if err != nil {
		d.seen.Unmark(d.marks)
		return response{}, err
	}

	// The steps after this one build some labels again, which repeats their warnings.
	h.metrics.observe(d)

	d.findCollisions()
	h.metrics.observeCollisions(d.collisions)
	d.logOverlap(h.opts.Logger, time.Now())
	return d.response(&res), nil
}
