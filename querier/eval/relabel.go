package eval

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/series"
)

// relabel sets a label of each series: it is label_replace or label_join.
type relabel struct {
	target  string
	sources []string
	text    []byte         // the replacement of label_replace, or the separator of label_join
	regex   *regexp.Regexp // nil for label_join
	// capturesAll says that the regular expression is (.*), by far the most common one, and need not be run.
	capturesAll bool
}

func (p planner) planRelabel(n *parser.Call) *Expr {
	x := p.extensible(&n.Args[0])
	if x == nil {
		return nil
	}
	r := newRelabel(n)
	if r == nil {
		return nil
	}

	// A node drops names after its relabels. So if the name matters and is already due to be dropped, the node ends.
	if r.usesName() && x.dropsName {
		x = p.above(x)
		if x == nil {
			return nil
		}
	}
	x.relabels = append(x.relabels, r)
	return x.named(n.Func.Name)
}

// newRelabel returns nil for arguments that Prometheus' engine rejects, and for reserved labels other than the name.
func newRelabel(n *parser.Call) *relabel {
	var args []string
	for _, arg := range n.Args[1:] {
		literal, ok := arg.(*parser.StringLiteral)
		if !ok {
			return nil
		}
		args = append(args, literal.Val)
	}

	r := &relabel{target: args[0], text: []byte(args[1]), sources: args[2:]}
	invalid := func(name string) bool { return !model.UTF8Validation.IsValidLabelName(name) }
	if n.Func.Name == "label_replace" {
		regex, err := regexp.Compile("^(?s:" + args[3] + ")$")
		if err != nil {
			return nil
		}
		r.sources, r.regex, r.capturesAll = args[2:3], regex, args[3] == "(.*)"
	} else if slices.ContainsFunc(r.sources, invalid) {
		return nil
	}

	metadata := func(name string) bool { return reserved(name) && name != model.MetricNameLabel }
	if invalid(r.target) || metadata(r.target) || slices.ContainsFunc(r.sources, metadata) {
		return nil
	}
	return r
}

// usesName reports whether it reads or sets the metric name.
func (r *relabel) usesName() bool {
	return r.target == model.MetricNameLabel || slices.Contains(r.sources, model.MetricNameLabel)
}

// maxLength returns a bound on the length of the new value.
func (r *relabel) maxLength(ls series.Labels) int64 {
	copies := int64(1)
	if r.regex != nil {
		copies = int64(bytes.Count(r.text, []byte("$")))
	}
	n := int64(0)
	for _, source := range r.sources {
		n += int64(len(r.text)) + copies*int64(len(ls.Get(source)))
	}
	return n
}

// appendValue appends the new value. It returns false if the label stays as it is.
func (r *relabel) appendValue(dst []byte, ls series.Labels) ([]byte, bool) {
	if r.regex == nil {
		for i, source := range r.sources {
			if i > 0 {
				dst = append(dst, r.text...)
			}
			dst = append(dst, ls.Get(source)...)
		}
		return dst, true
	}

	value := ls.Get(r.sources[0])
	match := []int{0, len(value), 0, len(value)}
	if !r.capturesAll {
		match = r.regex.FindSubmatchIndex(value)
	}
	if match == nil {
		return dst, false
	}
	return r.regex.Expand(dst, r.text, value, match), true
}

// relabeler applies the relabels of a node to one series after the other.
type relabeler struct {
	relabels []*relabel
	take     func(bytes int64) error
	// interrupted is asked for each series, since a regular expression may take long. It may be nil.
	interrupted func() error
	// overwrote says that a series already had a label that was to be set. Only then can different series become equal.
	overwrote bool

	longest        int64 // the length of labels for which memory has been taken
	value          []byte
	current, spare series.Labels
}

// apply returns the new labels of a series, which are valid until the next call.
func (r *relabeler) apply(ls series.Labels) (series.Labels, error) {
	for _, step := range r.relabels {
		if r.interrupted != nil {
			if err := r.interrupted(); err != nil {
				return nil, err
			}
		}

		// Nested calls can make a label grow exponentially, so its memory is taken first.
		if length := int64(len(ls)+len(step.target)) + step.maxLength(ls); length > r.longest {
			const buffers = 6 // three here and one of the caller, which grow beyond what they need
			if err := r.take(buffers * (length - r.longest)); err != nil {
				return nil, err
			}
			r.longest = length
		}

		r.overwrote = r.overwrote || len(ls.Get(step.target)) > 0
		var changes bool
		r.value, changes = step.appendValue(r.value[:0], ls)
		if changes {
			r.current, r.spare = appendWithLabel(r.spare[:0], ls, []byte(step.target), r.value), r.current
			ls = r.current
		}
	}
	return ls, nil
}
