package remotewrite

import (
	"mime"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/storage/scope"
)

// Handler serves POST requests of both versions.
type Handler struct {
	// ClusterID returns the ID of this cluster, or "" while it is unknown. Requests that carry it in ClusterHeader are
	// refused. It may be nil, and must be set before the first request.
	ClusterID func() string

	next     ingest.Appender
	in       *intake.Intake
	seen     ingest.Seen
	decoders sync.Pool
	lastRuns atomic.Int64 // of the last request
}

// New returns a Handler that writes to next.
func New(next ingest.Appender, in *intake.Intake) *Handler {
	h := &Handler{next: next, in: in}
	hash := hashers{v1: ingest.NewHasher(), v2: ingest.NewHasher()}
	h.decoders.New = func() any { return &decoder{hash: hash, seen: &h.seen} }
	return h
}

// ClusterHeader has the ID of the sending cluster in requests from Barograph.
const ClusterHeader = "X-Barograph-Cluster-Id"

// ImportHeader marks the requests of imports and backfills, which never come from an HA pair.
const ImportHeader = "X-Barograph-Import"

// The content type's name for the message of each version.
const (
	mediaType = "application/x-protobuf"
	message1  = "prometheus.WriteRequest"
	message2  = "io.prometheus.write.v2.Request"
)

// The headers with counts in responses to 2.0.
const (
	samplesWritten    = "X-Prometheus-Remote-Write-Samples-Written"
	histogramsWritten = "X-Prometheus-Remote-Write-Histograms-Written"
	exemplarsWritten  = "X-Prometheus-Remote-Write-Exemplars-Written"
)

// messageVersion returns the version for a content type. Without one, or if it names no message, it is 1.0.
func messageVersion(contentType string) (version, error) {
	if contentType == "" {
		return v1, nil
	}
	media, params, err := mime.ParseMediaType(contentType)
	if err == nil && media == mediaType {
		switch params["proto"] {
		case "", message1:
			return v1, nil
		case message2:
			return v2, nil
		}
	}
	return 0, ingest.Errorf(ingest.BadContentType, "got %q, want %s with proto=%s or proto=%s", ingest.Clip(contentType), mediaType, message1, message2)
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v, err := messageVersion(r.Header.Get("Content-Type"))
	protocol := "remote_write"
	if err == nil {
		protocol = "remote_write_" + strconv.Itoa(int(v))
	}
	q := h.in.Begin(protocol, w, r)
	defer q.End()
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		q.Text(http.StatusMethodNotAllowed, "use POST")
		return
	}
	if err != nil {
		q.Fail(err)
		return
	}
	if v == v2 {
		setWritten(w.Header(), ingest.Counts{})
	}
	if id := r.Header.Get(ClusterHeader); id != "" && h.ClusterID != nil && id == h.ClusterID() {
		q.Fail(ingest.Errorf(ingest.OwnCluster, "cluster %s", id))
		return
	}
	res, err := h.store(q, r, v)
	if err != nil {
		q.Fail(err)
		return
	}
	q.ReportDropped(res.Dropped)
	if v == v2 {
		// Samples that are left out on purpose count: Prometheus treats a response without any as a failure.
		res.Written.Add(res.Deduplicated)
		res.Written.Add(res.Dropped)
		setWritten(w.Header(), res.Written)
	}
	if status := res.Rejections.Status(); status != 0 {
		q.Text(status, res.Rejections.String())
		return
	}
	q.NoContent()
}

func (h *Handler) store(q *intake.Request, r *http.Request, v version) (ingest.Result, error) {
	limits := h.in.Limits().Options()
	extra, err := ingest.ExtraLabelsOf(r.URL, limits.LabelsPerSeries)
	if err != nil {
		return ingest.Result{}, err
	}
	enc, err := q.Encoding(intake.Snappy, intake.Zstd)
	if err != nil {
		return ingest.Result{}, err
	}
	body, err := q.Body(enc)
	if err != nil {
		return ingest.Result{}, err
	}
	d := h.decoders.Get().(*decoder)
	defer func() {
		d.take = nil
		if d.reset(); d.small() {
			h.decoders.Put(d)
		}
	}()
	d.buckets, d.take, d.most = limits.HistogramBuckets, q.Take, limits.DecodedBytes
	d.scoped = scope.Of(r.Context()) != nil
	d.expect(min(int(h.lastRuns.Load()), len(body)/minRunBytes, maxPooled/2))
	if err := d.decode(v, body); err != nil {
		d.seen.Unmark(d.marks)
		return ingest.Result{}, err
	}
	h.lastRuns.Store(int64(len(d.batch.Runs)))
	d.batch.FromSender = r.Header.Get(ImportHeader) == ""
	res, err := extra.Append(r.Context(), h.next, &d.batch)
	if err != nil {
		d.seen.Unmark(d.marks)
	}
	return res, err
}

func setWritten(h http.Header, c ingest.Counts) {
	h.Set(samplesWritten, strconv.Itoa(c.Samples))
	h.Set(histogramsWritten, strconv.Itoa(c.Histograms))
	h.Set(exemplarsWritten, strconv.Itoa(c.Exemplars))
}
