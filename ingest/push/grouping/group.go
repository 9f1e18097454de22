package grouping

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// jobPath begins the path of every group.
	jobPath = "/metrics/job"
	// base64Suffix of a label's name says that the value is encoded.
	base64Suffix = "@base64"
	jobLabel     = "job"
)

// Group is what a push is for: the labels in its URL, sorted, as a series' canonical bytes have them. Other than there a value may
// be empty, which is a group of its own.
type Group string

// Labels yields the names and values in order.
func (g Group) Labels(yield func(name, value string) bool) {
	for name, value := range series.Labels(g).All() {
		if !yield(string(name), string(value)) {
			return
		}
	}
}

// Job is the value of the label job.
func (g Group) Job() string { return string(series.Labels(g).Get(jobLabel)) }

// Hash is the same on all nodes and for ever. It spreads groups over time, and over nodes.
func (g Group) Hash() uint64 { return uint64(series.Labels(g).Fingerprint()) }

// String prints the labels as a selector.
func (g Group) String() string {
	var b strings.Builder
	for name, value := range g.Labels {
		if b.Len() > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s=%q", name, value)
	}
	return "{" + b.String() + "}"
}

// ErrPath is of a path at which there are no groups.
var ErrPath = errors.New("no job in the path")

// Parse reads a path like /metrics/job/JOB/NAME/VALUE, as a Pushgateway does: of a name that comes twice the last value counts, and for
// job always the first. With utf8Names a name may have any characters, and be escaped as U__...
func Parse(path string, utf8Names bool) (Group, error) {
	rest, ok := strings.CutPrefix(path, jobPath)
	rest, encoded := strings.CutPrefix(rest, base64Suffix)
	if !ok || len(rest) < 2 || rest[0] != '/' {
		return "", fmt.Errorf("%w: %q is not like %s/NAME", ErrPath, clip(path), jobPath)
	}
	job, rest, _ := strings.Cut(rest[1:], "/")
	if encoded {
		var err error
		if job, err = decodeBase64(job); err != nil {
			return "", fmt.Errorf("the job %q is not base64: %w", clip(job), err)
		}
	}
	var own []pair
	if rest != "" {
		parts := strings.Split(rest, "/")
		if len(parts)%2 != 0 {
			return "", fmt.Errorf("the label %q has no value", clip(parts[len(parts)-1]))
		}
		for i := 0; i < len(parts); i += 2 {
			name, value, err := parseLabel(parts[i], parts[i+1], utf8Names)
			if err != nil {
				return "", err
			}
			own = append(own, pair{name, value})
		}
	}
	if job == "" {
		return "", fmt.Errorf("%q names no job", clip(path))
	}
	return ofPairs(append(own, pair{jobLabel, job})), nil
}

func parseLabel(name, value string, utf8Names bool) (string, string, error) {
	plain, encoded := strings.CutSuffix(name, base64Suffix)
	name = plain
	scheme := model.LegacyValidation
	if utf8Names {
		scheme, name = model.UTF8Validation, model.UnescapeName(name, model.ValueEncodingEscaping)
	}
	if !scheme.IsValidLabelName(name) || strings.HasPrefix(plain, model.ReservedLabelPrefix) {
		return "", "", fmt.Errorf("%q can't be the name of a label", clip(plain))
	}
	if encoded {
		decoded, err := decodeBase64(value)
		if err != nil {
			return "", "", fmt.Errorf("the value %q of %s is not base64: %w", clip(value), plain, err)
		}
		value = decoded
	}
	return name, value, nil
}

// decodeBase64 reads the URL-safe alphabet with any padding or none.
func decodeBase64(s string) (string, error) {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
	return string(b), err
}

// clip shortens a part of a URL for an error, which quotes it.
func clip(s string) string {
	const maxBytes = 200
	return excerpt.Head(s, maxBytes, "...")
}

// Of returns the group with these labels.
func Of(values map[string]string) Group {
	own := make([]pair, 0, len(values))
	for name, value := range values {
		own = append(own, pair{name, value})
	}
	return ofPairs(own)
}

type pair struct{ name, value string }

// ofPairs returns the group with these labels. Of a name that comes twice the last value counts.
func ofPairs(own []pair) Group {
	slices.SortStableFunc(own, func(a, b pair) int { return strings.Compare(a.name, b.name) })
	var b series.Labels
	for i, one := range own {
		if i+1 == len(own) || own[i+1].name != one.name {
			b = series.AppendPair(b, one.name, one.value)
		}
	}
	return Group(b)
}

// MarksPut reports whether the timestamp of a push at an active site shows that it was a PUT. Those of a POST never do, so that the
// other site can tell which series a push has left out.
func MarksPut(t int64) bool { return t%2 == 0 }

// Phase returns how long after each multiple of an interval the group with a hash is repeated.
func Phase(hash uint64, interval int64) int64 { return int64(hash % uint64(interval)) }
