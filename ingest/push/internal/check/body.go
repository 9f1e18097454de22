package check

import (
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// The series that every group has, as in a Pushgateway.
const (
	PushTime    = "push_time_seconds"
	FailureTime = "push_failure_time_seconds"
	// OwnSeries is their number. They don't count for Limits.MaxSeries.
	OwnSeries = 2
)

// Body is what a client has pushed.
type Body struct {
	Data     []byte
	Protobuf bool // delimited messages instead of text
	Group    grouping.Group
	// Names says which names of metrics and labels are valid.
	Names  model.ValidationScheme
	Limits Limits

	tidied bool
}

// ContentType returns the type under which package exposition reads the body.
func (b *Body) ContentType() string {
	if b.Protobuf {
		return "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
	}
	return "text/plain; version=0.0.4"
}

// Complete reports whether the body does not end within a line.
func (b *Body) Complete() bool {
	return b.Protobuf || len(b.Data) == 0 || b.Data[len(b.Data)-1] == '\n'
}

// Kind is the metadata of a metric family.
type Kind struct {
	Type dto.MetricType
	Help string
}

// Findings are what a Pushgateway makes of a body.
type Findings struct {
	Kinds map[string]Kind // by the name of the family
	// Added are series that a Pushgateway shows although the text lacks them: the sum, the count and the last bucket of a summary
	// or histogram are always there.
	Added []Added
	// Body replaces the one that was pushed, unless it is nil.
	Body []byte
}

// Added is such a series.
type Added struct {
	Labels labels.Labels
	// Like is the series of the text whose value it has. If that is empty, the value is 0.
	Like labels.Labels
}

// Others returns the type of a family that the group keeps after the push. It may be nil.
type Others func(name string) (typ dto.MetricType, kept bool)

// relatives calls each for the kept families whose series may have the same names as those of a pushed family.
func (o Others) relatives(name string, each func(string, dto.MetricType)) {
	if o == nil {
		return
	}
	for _, relative := range [...]string{Stem(name), name + "_sum", name + "_count", name + "_bucket"} {
		if typ, kept := o(relative); kept {
			each(relative, typ)
		}
	}
}

// Contradiction is the error for metrics that can be parsed, but are inconsistent. It is noted in FailureTime.
type Contradiction struct{ Err error }

func (c Contradiction) Error() string { return c.Err.Error() }

func (c Contradiction) Unwrap() error { return c.Err }

// Check refuses what a Pushgateway refuses. wasRead says that an exposition.Reader has read all of the body, and has found
// neither timestamps nor duplicates.
func (b *Body) Check(wasRead bool, others Others) (*Findings, error) {
	if wasRead {
		if f := b.checkOutline(others); f != nil {
			return f, nil
		}
	}
	return b.checkAll(others)
}

// Describe says what is wrong with a push, in one short line. The middle of a long one is left out, where the labels are.
func Describe(err error) string {
	const head, tail = 400, 200
	text, _, more := strings.Cut(strings.TrimSpace(err.Error()), "\n")
	text = excerpt.Ends(text, head, tail, " ... ")
	if more {
		text += " (and more)"
	}
	return text
}
