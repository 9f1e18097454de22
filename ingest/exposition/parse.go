package exposition

import (
	"errors"
	"fmt"
	"io"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
)

// parse reads a text with Prometheus' parsers, which support all formats and return the right errors.
func (r *Reader) parse(body []byte, contentType string) error {
	if r.size.err != nil {
		return r.size.err
	}
	opts := r.rules.Parser
	opts.FallbackContentType = fallback(&opts)
	p, err := newParser(body, contentType, r.symbols, opts)
	if p == nil {
		return fmt.Errorf("%w: %w", ErrContentType, err)
	}
	nextExemplar := p.Exemplar
	if syntaxOf(contentType, &opts) == openMetrics {
		nextExemplar = r.exemplars.unescaping(p.Exemplar)
	}

	var limit error // Read the text to its end even so, to count its samples.
	for r.size.err == nil {
		entry, err := p.Next()
		if errors.Is(err, io.EOF) {
			return limit
		}
		if err != nil {
			return fmt.Errorf("parse: %w", err)
		}
		if t, ok := r.families.hear(entry, p); ok {
			r.families.tell(&t, r.read)
			r.size.add(metadataBytes + len(t.family.now.Metric) + len(t.text))
			switch t.field {
			case typeField:
				r.kind = typeOf(t.text)
				r.typeName = t.text
			case unitField:
				r.unit = t.text
			}
			continue
		}
		if entry != textparse.EntrySeries && entry != textparse.EntryHistogram {
			continue
		}
		err = r.sample(p, entry == textparse.EntryHistogram, nextExemplar)
		if errors.Is(err, ErrSampleLimit) || errors.Is(err, ErrBucketLimit) {
			if limit == nil || errors.Is(err, ErrSampleLimit) {
				limit, r.limited = err, true
			}
		} else if err != nil {
			return err
		}
	}
	return r.size.err
}

// sample reads the parser's current sample.
func (r *Reader) sample(p textparse.Parser, native bool, nextExemplar func(*exemplar.Exemplar) bool) error {
	var (
		name []byte
		at   *int64
		v    float64
		h    *histogram.Histogram
		fh   *histogram.FloatHistogram
	)
	r.out.Exposed++
	if native {
		name, at, h, fh = p.Histogram()
	} else {
		name, at, v = p.Series()
	}
	s, err := r.find(name, p)
	if r.size.addSample(s); s == nil || err != nil {
		return err
	}
	r.out.Kept++
	t := int64(0)
	if at != nil && !r.rules.IgnoreTimestamps {
		t = own(*at)
	}
	if !r.first(s, t) {
		return nil
	}
	if native {
		if h == nil && fh == nil {
			return fmt.Errorf("the histogram %s has no content", s.Labels())
		}
		if err := r.rules.reduce(h, fh); err != nil {
			return fmt.Errorf("%w: %s", err, s.Labels())
		}
	}
	if !r.room() {
		return fmt.Errorf("%w, which is %d", ErrSampleLimit, r.rules.SampleLimit)
	}
	start := int64(0)
	if r.rules.Parser.OpenMetricsSkipSTSeries {
		start = p.StartTimestamp()
	}
	if native {
		r.out.Histograms = append(r.out.Histograms, Histogram{Series: s, Time: t, Start: start, H: h, FH: fh})
		r.next.native = append(r.next.native, s)
		r.size.add(histogramBytes(h, fh))
	} else {
		r.add(s, t, start, v)
	}
	r.addExemplars(s, t, native, nextExemplar)
	return nil
}

// find returns the series for a text; nil if it is dropped.
func (r *Reader) find(name []byte, p textparse.Parser) (*Series, error) {
	k := r.textKey(r.kind, name)
	if r.rules.Parser.EnableTypeAndUnitLabels {
		k = r.hasher.Mix(k, r.hasher.Sum([]byte(r.typeName)), r.hasher.Sum([]byte(r.unit)))
	}
	if known := r.known.texts[k]; known != nil {
		known.read = r.read
		return known.series, nil
	}
	var ls labels.Labels
	p.Labels(&ls)
	s, err := r.stored(ls)
	if err != nil {
		return nil, err
	}
	r.known.texts[k] = &piece{series: s, read: r.read}
	return s, nil
}
