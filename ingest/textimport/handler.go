package textimport

import (
	"bufio"
	"io"
	"mime"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/expiry"
)

// Handler serves imports.
type Handler struct {
	// Expiry returns the retention rules in force, and Relabeling the rules that the appender applies, if any. If both are set,
	// samples that have already expired are rejected.
	Expiry     func() expiry.Policy
	Relabeling func() *relabeling.Rules

	next    ingest.Appender
	in      *intake.Intake
	hash    *ingest.Hasher
	buffers sync.Pool // *[pieceBytes]byte
}

// New returns a Handler that writes to next.
func New(next ingest.Appender, in *intake.Intake) *Handler {
	h := &Handler{next: next, in: in, hash: ingest.NewHasher()}
	h.buffers.New = func() any { return new([pieceBytes]byte) }
	return h
}

// data is the data of the response to an import. A failure has it too.
type data struct {
	Lines     int64      `json:"lines"`
	Samples   int        `json:"samples"`
	Dropped   int        `json:"dropped"` // samples, by relabeling
	Exemplars int        `json:"exemplars"`
	Metadata  int        `json:"metadata"`
	Rejected  []rejected `json:"rejected"`
}

type rejected struct {
	ID        string `json:"id"`
	Message   string `json:"message"`
	Samples   int    `json:"samples,omitempty"`
	Exemplars int    `json:"exemplars,omitempty"`
	Metadata  int    `json:"metadata,omitempty"`
	First     string `json:"first,omitempty"`
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := h.in.Begin("text_import", w, r)
	defer q.End()
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		q.Text(http.StatusMethodNotAllowed, "use POST")
		return
	}
	im := &importer{next: h.next, hash: h.hash, now: h.in.Limits().Now().UnixMilli()}
	if h.Expiry != nil && h.Relabeling != nil {
		im.retention = newRetention(r.Context(), h.Expiry(), h.Relabeling())
	}
	err := h.run(q, w, r, im)
	counts := data{
		Lines: im.line, Samples: im.result.Written.Samples, Exemplars: im.result.Written.Exemplars,
		Metadata: im.result.Written.Metadata, Dropped: im.result.Dropped.Samples, Rejected: []rejected{},
	}
	for _, rej := range im.result.Rejections {
		counts.Rejected = append(counts.Rejected, rejected{
			ID: rej.Reason.ID(), Message: rej.Reason.Message(), First: rej.First,
			Samples: rej.Counts.Samples, Exemplars: rej.Counts.Exemplars, Metadata: rej.Counts.Metadata,
		})
	}

	status, reason := im.result.Rejections.Status(), ""
	if status != 0 {
		worst, _ := im.result.Rejections.Worst()
		reason = worst.String()
	}
	if err != nil { // Everything written before is kept; the sender may retry.
		e := ingest.AsError(err)
		q.Refused(e)
		status, reason = e.Reason.Status(), e.Error()
	}
	if status == 0 {
		q.JSON(http.StatusOK, envelope.DataLast(envelope.Success(counts)))
		return
	}

	failure := envelope.Failure(errorType(status), reason)
	failure.Data = counts
	q.JSON(status, envelope.DataLast(failure))
}

func errorType(status int) string {
	switch status {
	case http.StatusServiceUnavailable:
		return "unavailable"
	case http.StatusTooManyRequests:
		return "too_many_requests"
	}
	return "bad_data"
}

func (h *Handler) run(q *intake.Request, w http.ResponseWriter, r *http.Request, im *importer) (err error) {
	if im.openMetrics, im.unsaid, err = isOpenMetrics(r.Header.Get("Content-Type")); err != nil {
		return err
	}
	limits := h.in.Limits().Options()
	im.long.limit, im.placeholders = limits.RequestBytes, r.URL.Query().Get(PlaceholdersParam) == "true"
	if text := r.URL.Query().Get(TimestampParam); text != "" {
		if im.now, err = strconv.ParseInt(text, 10, 64); err != nil {
			return ingest.Errorf(ingest.BadParameter, "%s=%.30q is not a time in Unix milliseconds", TimestampParam, text)
		}
	}
	if im.extra, err = ingest.ExtraLabelsOf(r.URL, limits.LabelsPerSeries); err != nil {
		return err
	}
	enc, err := q.Encoding(intake.Identity, intake.Gzip, intake.Zstd, intake.Snappy)
	if err != nil {
		return err
	}
	if r.Header.Get("Content-Encoding") == "" {
		enc = h.compression(w, r)
	}
	body, err := q.Stream(enc)
	if err != nil {
		return err
	}
	if err := q.Take(importMemory); err != nil {
		return err
	}
	buf := h.buffers.Get().(*[pieceBytes]byte)
	defer h.buffers.Put(buf)
	im.buf = buf[:]

	text := bufio.NewReaderSize(textfile.NewReader(body), 0)
	head, _ := text.Peek(textfile.HeadBytes) // The error is returned again when the text is read.
	if err := textfile.Check(head); err != nil {
		return &ingest.Error{Reason: ingest.BadMessage, Err: err}
	}
	return im.run(r.Context(), text)
}

// compression detects the compression of a body from its first bytes.
func (h *Handler) compression(w http.ResponseWriter, r *http.Request) intake.Encoding {
	ctl := http.NewResponseController(w)
	_ = ctl.SetReadDeadline(time.Now().Add(h.in.Limits().Options().BodyTime)) // Some ResponseWriters don't support deadlines.
	begin := bufio.NewReaderSize(r.Body, 0)
	head, _ := begin.Peek(textfile.HeadBytes) // The error is returned again when the body is read.
	_ = ctl.SetReadDeadline(time.Time{})
	r.Body = struct {
		io.Reader
		io.Closer
	}{begin, r.Body}
	switch textfile.Compression(head) {
	case textfile.Gzip:
		return intake.Gzip
	case textfile.Zstd:
		return intake.Zstd
	}
	return intake.Identity
}

// isOpenMetrics returns the format for a content type. unsaid is set if it must be detected: without a content type, or with
// a generic one, such as that of a form, which curl sends.
func isOpenMetrics(contentType string) (yes, unsaid bool, err error) {
	if contentType == "" {
		return false, true, nil
	}
	media, params, err := mime.ParseMediaType(contentType)
	if err == nil {
		v := params["version"]
		switch media {
		case "text/plain":
			return false, v == "", nil
		case "application/x-www-form-urlencoded", "application/octet-stream":
			return false, true, nil
		case "application/openmetrics-text":
			if v == "" || v == "0.0.1" || v == "1.0.0" {
				return true, false, nil
			}
		}
	}
	return false, false, ingest.Errorf(ingest.BadContentType, "got %q, want text/plain or application/openmetrics-text with version=1.0.0", ingest.Clip(contentType))
}
