package ingest

import (
	"errors"
	"fmt"
	"net/http"
	"time"
)

// Reason says why something was rejected. Its ID is stable, so that scripts and alerts may rely on it.
type Reason uint8

// The reasons. Zero means none.
const (
	_ Reason = iota
	BodyTooLarge
	DecodedTooLarge
	BadContentType
	BadContentEncoding
	BadCompression
	BadMessage
	BadLine
	LineTooLong
	BadParameter
	BodyIncomplete
	InFlightFull
	StoreUnavailable
	TooNew
	TooOld
	NoMetricName
	EmptyLabelName
	DuplicateLabel
	InvalidUTF8
	TooManyLabels
	LabelNameTooLong
	LabelValueTooLong
	BadSymbol
	EmptySeries
	BadHistogram
	HistogramTooLarge
	BadExemplar
	ExemplarTooLong
	TooManyExemplars
	TooManyMetadata
	MetadataTooLong
	TooManySeries
	TooManyNewSeries
	TooManyPairs
	NotElected
	TooManyNewSeriesForLong
	ClockInDoubt
	BadMetric
	BadPushPath
	BadPush
	TooManyPushGroups
	PushGroupTooLarge
	LabelMemoryFull
	BadChunk
	OutOfScope
	TooManyUserSeries
	TooManyUserSamples
	OwnCluster
	Overloaded
	Expired
	MemoryPressure
	numReasons
)

// Class says how the sender should react to a rejection.
type Class uint8

// The classes, in ascending order: the highest one of a request decides.
const (
	// Dropped items are counted and reported, but the request succeeds.
	Dropped Class = iota
	// Permanent rejections would be repeated: the sender must not retry.
	Permanent
	// Limited rejections end within a minute: the sender may retry (429). A limit that may stay exceeded for longer is
	// Permanent, because some senders retry a 429 forever and send nothing else meanwhile.
	Limited
	// Passing rejections are temporary faults of the node or the cluster, or an overload: the sender must retry (5xx).
	Passing
)

// reasons has the IDs, classes, statuses and messages. docs/reference/errors.md explains each ID; a test checks that.
var reasons = [numReasons]struct {
	id      string
	class   Class
	status  int
	message string
}{
	BodyTooLarge:       {"body-too-large", Permanent, http.StatusRequestEntityTooLarge, "the request body is larger than allowed"},
	DecodedTooLarge:    {"decoded-too-large", Permanent, http.StatusRequestEntityTooLarge, "the request is larger than allowed when decoded"},
	BadContentType:     {"bad-content-type", Permanent, http.StatusUnsupportedMediaType, "the content type is not supported"},
	BadContentEncoding: {"bad-content-encoding", Permanent, http.StatusUnsupportedMediaType, "the content encoding is not supported"},
	BadCompression:     {"bad-compression", Permanent, http.StatusBadRequest, "the request body can't be decompressed"},
	BadMessage:         {"bad-message", Permanent, http.StatusBadRequest, "the request can't be decoded"},
	BadLine:            {"bad-line", Permanent, http.StatusBadRequest, "a line can't be parsed"},
	LineTooLong:        {"line-too-long", Permanent, http.StatusBadRequest, "a line is longer than allowed"},
	BadParameter:       {"bad-parameter", Permanent, http.StatusBadRequest, "a query parameter is invalid"},
	BodyIncomplete:     {"body-incomplete", Passing, http.StatusServiceUnavailable, "the request body did not arrive completely in time"},
	InFlightFull:       {"in-flight-full", Passing, http.StatusServiceUnavailable, "the memory for write requests in progress is used up"},
	StoreUnavailable:   {"store-unavailable", Passing, http.StatusServiceUnavailable, "the storage can't accept samples at the moment"},
	TooNew:             {"too-new", Permanent, http.StatusBadRequest, "the timestamp is too far in the future"},
	TooOld:             {"too-old", Permanent, http.StatusBadRequest, "the timestamp is older than the longest retention in --storage.retention, or behind the newest sample of its series by more than --storage.out-of-order-window"},
	NoMetricName:       {"no-metric-name", Permanent, http.StatusBadRequest, "the series has no metric name"},
	EmptyLabelName:     {"empty-label-name", Permanent, http.StatusBadRequest, "a label has an empty name"},
	DuplicateLabel:     {"duplicate-label", Permanent, http.StatusBadRequest, "a label is given twice"},
	InvalidUTF8:        {"invalid-utf8", Permanent, http.StatusBadRequest, "a label name or value is not valid UTF-8"},
	TooManyLabels:      {"too-many-labels", Permanent, http.StatusBadRequest, "the series has more labels than allowed"},
	LabelNameTooLong:   {"label-name-too-long", Permanent, http.StatusBadRequest, "a label name is longer than allowed"},
	LabelValueTooLong:  {"label-value-too-long", Permanent, http.StatusBadRequest, "a label value is longer than allowed"},
	BadSymbol:          {"bad-symbol", Permanent, http.StatusBadRequest, "a symbol reference is out of range, or a label name has no value"},
	EmptySeries:        {"empty-series", Permanent, http.StatusBadRequest, "the series has no sample, histogram, exemplar or metadata"},
	BadHistogram:       {"bad-histogram", Permanent, http.StatusBadRequest, "the histogram is inconsistent"},
	HistogramTooLarge:  {"histogram-too-large", Permanent, http.StatusBadRequest, "the histogram has more buckets than allowed"},
	BadExemplar:        {"bad-exemplar", Permanent, http.StatusBadRequest, "the exemplar's labels are not valid"},
	ExemplarTooLong:    {"exemplar-too-long", Permanent, http.StatusBadRequest, "the exemplar's labels are longer than 128 characters"},
	TooManyExemplars:   {"too-many-exemplars", Permanent, http.StatusBadRequest, "the request has more exemplars than allowed"},
	TooManyMetadata:    {"too-many-metadata", Dropped, http.StatusOK, "the request has more metadata than allowed"},
	MetadataTooLong:    {"metadata-too-long", Dropped, http.StatusOK, "the metadata is not valid UTF-8 or longer than allowed"},
	TooManySeries:      {"too-many-series", Permanent, http.StatusBadRequest, "the limit of active series is reached; only known series are accepted"},
	TooManyNewSeries:   {"too-many-new-series", Limited, http.StatusTooManyRequests, "the limit of new series per second is reached; only known series are accepted"},
	TooManyPairs:       {"too-many-ha-pairs", Permanent, http.StatusBadRequest, "the limit of HA pairs is reached; only known pairs are accepted"},
	NotElected:         {"ha-not-elected", Passing, http.StatusServiceUnavailable, "no replica of the HA pair can be elected at the moment"},

	TooManyNewSeriesForLong: {"too-many-new-series-for-long", Permanent, http.StatusBadRequest, "the limit of new series per second has been exceeded for more than a minute; only known series are accepted"},

	BadMetric: {"bad-metric", Permanent, http.StatusBadRequest, "the OpenTelemetry metric can't be converted to series"},

	BadPushPath:       {"bad-push-path", Permanent, http.StatusBadRequest, "the URL names no group of pushed series"},
	BadPush:           {"bad-push", Permanent, http.StatusBadRequest, "the pushed metrics can't be parsed, or are inconsistent"},
	TooManyPushGroups: {"too-many-push-groups", Permanent, http.StatusBadRequest, "the limit of pushed groups is reached; only known groups are accepted"},
	PushGroupTooLarge: {"push-group-too-large", Permanent, http.StatusBadRequest, "the group would have more series than allowed"},

	LabelMemoryFull: {"label-memory-full", Permanent, http.StatusBadRequest, "the memory for labels is used up; new series are accepted only if their labels have at most 1 KiB"},

	BadChunk: {"bad-chunk", Permanent, http.StatusBadRequest, "the chunk is corrupt, or its header does not match its contents"},

	OutOfScope:         {"out-of-scope", Permanent, http.StatusBadRequest, "the series is outside the user's scope"},
	TooManyUserSeries:  {"too-many-user-series", Permanent, http.StatusBadRequest, "the user's limit of active series is reached; only known series are accepted"},
	TooManyUserSamples: {"too-many-user-samples", Limited, http.StatusTooManyRequests, "the user's limit of samples per second is reached"},

	OwnCluster: {"own-cluster", Permanent, http.StatusBadRequest, "the request comes from this cluster itself"},

	Expired: {"expired", Permanent, http.StatusBadRequest, "the samples are older than barograph.retention.rules keeps their series"},

	Overloaded: {"overloaded", Passing, http.StatusServiceUnavailable, "the node receives more samples than it can store at the moment"},

	MemoryPressure: {"memory-pressure", Limited, http.StatusTooManyRequests, "the memory for series is used up at the moment; only known series are accepted"},

	ClockInDoubt: {"clock-in-doubt", Passing, http.StatusServiceUnavailable, "the clocks of the nodes differ, and by one of them the timestamp is out of range"},
}

// Name returns the ID without its prefix, as in metrics.
func (r Reason) Name() string { return reasons[r].id }

// ID returns the stable ID of the reason.
func (r Reason) ID() string { return "err-barograph-" + reasons[r].id }

// Class of the reason.
func (r Reason) Class() Class { return reasons[r].class }

// Passes reports whether a retry may succeed soon.
func (r Reason) Passes() bool { return r.Class() == Passing || r.Class() == Limited }

// Status returns the HTTP status of a request rejected for this reason.
func (r Reason) Status() int { return reasons[r].status }

// Message returns a description, for use within a sentence.
func (r Reason) Message() string { return reasons[r].message }

// String returns the ID.
func (r Reason) String() string { return r.ID() }

// Reasons yields all of them.
func Reasons(yield func(Reason) bool) {
	for r := Reason(1); r < numReasons; r++ {
		if !yield(r) {
			return
		}
	}
}

// Error rejects a whole request.
type Error struct {
	Reason Reason
	// Detail adds to the reason's message; may be empty.
	Detail string
	// RetryAfter is the delay before a retry; zero means the default.
	RetryAfter time.Duration
	// Err is the cause; may be nil.
	Err error
}

// Errorf returns an Error with a detail.
func Errorf(r Reason, format string, args ...any) *Error {
	return &Error{Reason: r, Detail: fmt.Sprintf(format, args...)}
}

// Error returns the ID, the message and the details.
func (e *Error) Error() string {
	s := e.Reason.ID() + ": " + e.Reason.Message()
	if p := e.Particulars(); p != "" {
		s += ": " + p
	}
	return s
}

// Particulars returns the detail and the cause.
func (e *Error) Particulars() string {
	switch {
	case e.Err == nil:
		return e.Detail
	case e.Detail == "":
		return e.Err.Error()
	}
	return e.Detail + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// AsError returns err as an Error. Other errors come from the storage or the request's context, and are temporary.
func AsError(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Reason: StoreUnavailable, Err: err}
}
