package exposition

import (
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest/protobuf"
)

// newParser returns Prometheus' parser for a text, with two faults of version 3.16 corrected.
func newParser(body []byte, contentType string, symbols *labels.SymbolTable, opts textparse.ParserOptions) (textparse.Parser, error) {
	syntax := syntaxOf(contentType, &opts)
	if syntax == protoFormat && !opts.IgnoreNativeHistograms {
		body = markNativeHistograms(body)
	}

	converts := opts.ConvertClassicHistogramsToNHCB && (syntax == promText || syntax == openMetrics)
	if converts {
		opts.ConvertClassicHistogramsToNHCB = false
	}
	p, err := textparse.New(body[:len(body):len(body)], contentType, symbols, opts)
	if p == nil || !converts {
		return p, err
	}

	lines := &classicLines{Parser: p, readsStarts: opts.OpenMetricsSkipSTSeries}
	converter := textparse.NewNHCBParser(lines, symbols, opts.KeepClassicOnClassicAndNativeHistograms, true)
	return convertedHistograms{converter, lines}, err
}

// convertedHistograms gives each converted histogram the timestamp of its first line. Prometheus' converter returns that of the line
// after its last.
type convertedHistograms struct {
	textparse.Parser
	lines *classicLines
}

// Histogram returns the current histogram. The text formats have only converted ones.
func (c convertedHistograms) Histogram() ([]byte, *int64, *histogram.Histogram, *histogram.FloatHistogram) {
	name, _, h, fh := c.Parser.Histogram()
	if !c.lines.hasTime {
		return name, nil, h, fh
	}
	return name, &c.lines.time, h, fh
}

// classicLines is the parser beneath the converter. It remembers the timestamp of a histogram's first line, which is the only one
// whose start timestamp the converter asks for.
type classicLines struct {
	textparse.Parser
	readsStarts bool

	time    int64
	hasTime bool
}

// StartTimestamp returns the start timestamp of the current line, if those are read.
func (l *classicLines) StartTimestamp() int64 {
	_, at, _ := l.Series()
	l.hasTime = at != nil
	if l.hasTime {
		l.time = *at
	}

	if !l.readsStarts {
		return 0
	}
	return l.Parser.StartTimestamp()
}

// The fields that lead from a MetricFamily to the spans of a histogram.
const (
	familyMetricField     = 4
	metricHistogramField  = 7
	histogramZerosField   = 8 // of a float histogram
	histogramSpansField   = 12
	histogramMessageDepth = 2
)

// markNativeHistograms adds an empty span to each float histogram that has counted zeros, which is how clients mark a native
// histogram without buckets. Prometheus' parser takes one that has nothing but these for a classic histogram. The body is copied only
// if it changes, and what can't be parsed is left for the parser to report.
func markNativeHistograms(body []byte) []byte {
	var marked []byte
	copied := 0
	for at := 0; at < len(body); {
		family, n := protowire.ConsumeBytes(body[at:])
		if n < 0 {
			break
		}
		if changed := markNative(family, 0); changed != nil {
			marked = protowire.AppendBytes(append(marked, body[copied:at]...), changed)
			copied = at + n
		}
		at += n
	}
	if marked == nil {
		return body
	}
	return append(marked, body[copied:]...)
}

// markNative returns a marked copy of a family, a metric or a histogram, by its depth. It returns nil if nothing needs a mark.
func markNative(message []byte, depth int) (marked []byte) {
	inner := [...]int{familyMetricField, metricHistogramField, histogramZerosField}[depth]
	copied := 0
	for at := 0; at < len(message); {
		field, end, err := protobuf.Next(message, at)
		switch {
		case err != nil:
			return nil
		case field.Num != inner:
		case depth == histogramMessageDepth:
			if field.Wire == protobuf.Fixed64Type && field.Float() > 0 {
				return appendField(message[:len(message):len(message)], histogramSpansField, nil)
			}
		default:
			if changed := markNative(field.B, depth+1); changed != nil {
				marked = appendField(append(marked, message[copied:at]...), inner, changed)
				copied = end
			}
		}
		at = end
	}
	if marked == nil {
		return nil
	}
	return append(marked, message[copied:]...)
}

func appendField(dst []byte, number int, message []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, protowire.Number(number), protowire.BytesType), message)
}
