package textimport

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// pieceBytes is the size of a piece, and the maximum length of a line.
	pieceBytes = 1 << 20
	// batchSamples is the number of samples written at once.
	batchSamples = 5000
	// importMemory is the memory of an import, regardless of its length.
	importMemory = pieceBytes + batchSamples*256
)

// importer is an import in progress. It is the Labeler of its batches.
type importer struct {
	next         ingest.Appender
	hash         *ingest.Hasher
	buf          []byte // of pieceBytes, for the pieces
	openMetrics  bool
	unsaid       bool // openMetrics must be detected from the text
	placeholders bool // see PlaceholdersParam
	now          int64
	extra        ingest.ExtraLabels
	long         longLabels
	retention    retention

	batch  ingest.Batch
	source []sourceLine // for each run
	result ingest.Result
	begun  bool // a batch with samples was accepted

	line    int64 // number of the line being read
	oneLine error // possible error about line ends, while there is only one line
	ended   bool  // found # EOF
	spaced  bool  // found # EOF followed by spaces, which is rejected as a line
	units   units // of the timestamps, in the text format
	// anyTimed and anyUntimed tell which samples there have been. unterminated is set while a line without a line feed is read.
	anyTimed, anyUntimed, unterminated bool
	kind                               model.MetricType
	meta                               frame.Metadata // metadata of the current family
	// metaNew is set if meta was not completely added to a batch yet.
	metaNew bool
	pairs   []series.Pair
}

// units is the unit of timestamps, determined by the first one.
type units uint8

const (
	unitsUnknown units = iota
	unitsMillis
	unitsSeconds
)

// sourceLine is the text of a run's series, with everything that affects its meaning.
type sourceLine struct {
	text []byte
	line int64
	kind model.MetricType
}

// run reads the body to its end. im.result has everything written before an error.
func (im *importer) run(ctx context.Context, body io.Reader) error {
	buf := im.buf[:0]
	skipping := false // the rest of a line that is too long
	for {
		n, readErr := io.ReadFull(body, buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		last := readErr != nil
		end := bytes.LastIndexByte(buf, '\n') + 1
		if last && (readErr == io.EOF || readErr == io.ErrUnexpectedEOF) {
			end, readErr = len(buf), nil // The last line feed may be missing.
		}
		piece := buf[:end]
		if im.line == 0 && !skipping {
			if im.unsaid {
				im.openMetrics = looksOpenMetrics(piece, last)
			}
			im.oneLine = lineEnds(buf)
		}
		if skipping {
			if at := bytes.IndexByte(piece, '\n'); at >= 0 {
				piece, skipping = piece[at+1:], false
			} else {
				piece = nil
			}
		}
		if err := im.piece(ctx, piece); err != nil {
			return err
		}
		if last {
			return im.finish(readErr)
		}
		if end == 0 {
			if !skipping {
				im.line++
				im.refuse(ingest.LineTooLong, ingest.Counts{Samples: 1}, im.whole(fmt.Errorf("the limit is %d bytes", pieceBytes)))
			}
			skipping, end = true, len(buf)
		}
		buf = append(buf[:0], buf[end:]...)
	}
}

// piece parses complete lines and writes their samples.
func (im *importer) piece(ctx context.Context, b []byte) error {
	for len(b) > 0 {
		line, rest, terminated := bytes.Cut(b, []byte{'\n'})
		b, im.unterminated = rest, !terminated
		im.line++
		if err := im.one(line); err != nil {
			im.refuse(ingest.BadLine, ingest.Counts{Samples: 1}, im.whole(err))
		}
		if im.batch.Samples() >= batchSamples {
			if err := im.flush(ctx); err != nil {
				return err
			}
		}
	}
	return im.flush(ctx)
}

// whole adds to an error about the only line that its line ends may be missing.
func (im *importer) whole(err error) error {
	if im.oneLine == nil || im.line > 1 {
		return err
	}
	return fmt.Errorf("%w; %w", err, im.oneLine)
}

// finish returns an error about the end of the body.
func (im *importer) finish(err error) error {
	if err == nil && im.openMetrics && !im.ended && !im.spaced {
		return ingest.Errorf(ingest.BadMessage, "line %d: %s", im.line, im.whole(errNoEOF))
	}
	return err
}

func (im *importer) flush(ctx context.Context) error {
	im.describe()
	if len(im.batch.Runs)+len(im.batch.Metadata)+len(im.batch.Rejections) == 0 {
		return nil
	}
	im.batch.Source = im
	res, err := im.append(ctx)
	if err == nil {
		im.result.Written.Add(res.Written)
		im.result.Dropped.Add(res.Dropped)
		im.result.Rejections.Merge(res.Rejections)
	}
	im.batch.Reset()
	clear(im.retention.cutoffs)
	clear(im.source)
	im.source = im.source[:0]
	if err != nil {
		return err
	}
	return im.long.err()
}

// append writes the batch. Once an import has begun, it waits out an overload and the user's limit of samples per second
// instead of failing: a retry would start from the first line, so that a long import could never finish.
func (im *importer) append(ctx context.Context) (ingest.Result, error) {
	for {
		res, err := im.next.Append(ctx, &im.batch)
		if err == nil {
			im.begun = im.begun || im.batch.Samples() > 0
			return res, nil
		}
		e := ingest.AsError(err)
		waits := im.begun && (e.Reason == ingest.TooManyUserSamples || e.Reason == ingest.Overloaded)
		if !waits || !backoff.Sleep(ctx, cmp.Or(e.RetryAfter, time.Second)) {
			return res, err
		}
	}
}

func (im *importer) refuse(why ingest.Reason, c ingest.Counts, err error) {
	im.batch.Rejections.Add(why, c, func() string { return fmt.Sprintf("line %d: %s", im.line, err) })
}

// one parses a line.
func (im *importer) one(line []byte) error {
	if im.ended {
		if len(bytes.TrimSpace(line)) == 0 {
			return nil
		}
		return errAfterEOF
	}
	line = bytes.TrimSuffix(line, []byte{'\r'})
	if im.placeholders && string(line) == placeholder {
		// It stands for a sample with a timestamp in the right unit.
		im.anyTimed = true
		if im.units == unitsUnknown {
			im.units = unitsMillis
		}
		return nil
	}
	if !im.openMetrics {
		line = bytes.TrimLeft(line, " \t")
		if len(line) == 0 {
			return nil
		}
	}
	var err error
	switch {
	case len(line) == 0:
		return errEmptyLine
	case line[0] == '#':
		if err = im.comment(line); err == nil && im.oneLine != nil && !im.ended && string(line) != "# EOF" {
			im.metaNew = false
			return errOneComment
		}
	default:
		err = im.sample(line)
	}
	if err != nil && im.openMetrics && spaces(line[len(line)-1:]) > 0 {
		im.spaced = im.spaced || string(bytes.TrimRight(line, " \t")) == "# EOF"
		return errSpaceAtEnd
	}
	return err
}

// sample parses a line with a sample.
func (im *importer) sample(line []byte) error {
	end, err := seriesEnd(line, im.openMetrics)
	if err != nil {
		return err
	}
	s, err := parseSample(line[end:], im.openMetrics)
	if err != nil {
		return err
	}
	if !s.timed && im.unterminated && im.anyTimed && !im.anyUntimed {
		return errCutOff
	}
	im.anyTimed, im.anyUntimed = im.anyTimed || s.timed, im.anyUntimed || !s.timed
	if !s.timed {
		s.t = im.now
	} else if !im.openMetrics {
		if im.units == unitsUnknown {
			im.units = unitsMillis
			if inSeconds(s.t) {
				im.units = unitsSeconds
			}
		}
		if im.units == unitsSeconds && inSeconds(s.t) {
			return errSeconds
		}
	}

	key, src := im.key(line[:end]), sourceLine{text: line[:end], line: im.line, kind: im.kind}
	if err := im.expired(key, &src, s.t); err != nil {
		im.refuse(ingest.Expired, ingest.Counts{Samples: 1, Exemplars: min(len(s.exemplar), 1)}, err)
		return nil
	}

	b := &im.batch
	at := uint32(len(b.Times))
	run := ingest.Run{Key: key, Floats: ingest.Span{From: at, To: at + 1}}
	run.Exemplars.From = uint32(len(b.Exemplars))
	b.Times, b.Values = append(b.Times, s.t), append(b.Values, s.v)
	im.source = append(im.source, src)
	if len(s.exemplar) > 0 {
		im.exemplar(&s)
	}
	run.Exemplars.To = uint32(len(b.Exemplars))
	run.Histograms = ingest.Span{}
	b.Runs = append(b.Runs, run)
	return nil
}

// key returns the key of a series, from its text, the added labels, and the metric type if that affects the labels.
func (im *importer) key(text []byte) ingest.Key {
	kind := ingest.Key{}
	if normalised(im.kind) != "" {
		kind.Hi, kind.Lo = uint64(im.kind[0]), uint64(im.kind[0])
	}
	return im.hash.Mix(im.hash.Mix(im.hash.Start(), im.hash.Sum(text), im.extra.Key()), kind, im.extra.Key())
}

// exemplar adds the exemplar of a sample, or records why it is rejected.
func (im *importer) exemplar(s *sample) {
	pairs, err := appendLabels(im.pairs[:0], s.exemplar, im.openMetrics, nil)
	im.pairs = pairs
	why, runes, size := ingest.BadExemplar, 0, 0
	for _, p := range pairs {
		runes += utf8.RuneCount(p.Name) + utf8.RuneCount(p.Value)
		size += len(p.Name) + len(p.Value) + 4
		if err == nil && !(utf8.Valid(p.Name) && utf8.Valid(p.Value)) {
			err = errUTF8
		}
	}
	e := frame.Exemplar{T: s.exemplarT, V: s.exemplarV}
	if !s.exemplarTimed {
		e.T = s.t
	}
	switch {
	case err != nil:
	case runes > exemplar.ExemplarMaxLabelSetLength:
		why, err = ingest.ExemplarTooLong, fmt.Errorf("%d characters", runes)
	default:
		e.Labels, err = series.FromPairs(make(series.Labels, 0, size), pairs)
	}
	if err != nil {
		im.refuse(why, ingest.Counts{Exemplars: 1}, err)
		return
	}
	im.batch.Exemplars = append(im.batch.Exemplars, e)
}

// comment parses a line that begins with #.
func (im *importer) comment(line []byte) error {
	word, name, text, err := parseComment(line, im.openMetrics)
	if err != nil || word == "" {
		return err
	}
	if word == "EOF" {
		im.ended = true
		return nil
	}
	kind := model.MetricType("")
	switch word {
	case "TYPE":
		if kind, err = metricType(text, im.openMetrics); err != nil {
			return err
		}
		im.kind = kind
	case "HELP":
		if !utf8.Valid(text) {
			return errUTF8
		}
	case "UNIT":
		if n := len(name) - len(text); len(text) > 0 && (n < 1 || !bytes.HasSuffix(name, text) || name[n-1] != '_') {
			return fmt.Errorf("unit %q is no suffix of %q", text, name)
		}
	}
	if string(name) != im.meta.Metric {
		im.describe()
		im.meta = frame.Metadata{Metric: string(name), Type: string(model.MetricTypeUnknown)}
	}
	im.metaNew = true
	switch word {
	case "TYPE":
		im.meta.Type = string(kind)
	case "HELP":
		im.meta.Help = unescapeHelp(string(text), im.openMetrics)
	case "UNIT":
		im.meta.Unit = string(text)
	}
	return nil
}

// describe adds the metadata of the current family to the batch.
func (im *importer) describe() {
	if im.metaNew {
		im.batch.Metadata = append(im.batch.Metadata, im.meta)
		im.metaNew = false
	}
}

// AppendPairs implements ingest.Labeler.
func (im *importer) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	start := len(dst)
	dst, err := im.appendPairs(dst, &im.source[run])
	if err != nil {
		return dst, err
	}
	return dst, im.long.add(im.hash, dst[start:])
}

// appendPairs appends the labels of a line's series.
func (im *importer) appendPairs(dst []series.Pair, src *sourceLine) ([]series.Pair, error) {
	start := len(dst)
	name, at := metricName(src.text)
	if name != nil {
		dst = append(dst, series.Pair{Name: []byte(model.MetricNameLabel), Value: name})
	}
	var quoted []byte
	dst, err := appendLabels(dst, bytes.TrimLeft(src.text[at:], " \t"), im.openMetrics, &quoted)
	if err == nil && quoted != nil {
		if name != nil {
			err = errTwoNames
		}
		dst = append(dst, series.Pair{Name: []byte(model.MetricNameLabel), Value: quoted})
	}
	if err != nil {
		return dst, ingest.Errorf(ingest.BadLine, "line %d: %s", src.line, err)
	}
	normalise(dst[start:], src.kind)
	return im.extra.Set(dst, start), nil
}

// normalised returns the label with numeric values of a metric type.
func normalised(kind model.MetricType) string {
	switch kind {
	case model.MetricTypeHistogram:
		return model.BucketLabel
	case model.MetricTypeSummary:
		return model.QuantileLabel
	}
	return ""
}

// normalise formats such values as OpenMetrics does, so that le="1" and le="1.0" are the same series.
func normalise(pairs []series.Pair, kind model.MetricType) {
	name := normalised(kind)
	if name == "" {
		return
	}
	for i, p := range pairs {
		if string(p.Name) == name {
			if f, err := strconv.ParseFloat(string(p.Value), 64); err == nil {
				pairs[i].Value = []byte(labels.FormatOpenMetricsFloat(f))
			}
		}
	}
}

// seconds converts an OpenMetrics timestamp to milliseconds.
func seconds(b []byte) (int64, error) {
	f, err := parseFloat(b)
	if err != nil {
		return 0, err
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, fmt.Errorf("timestamp %q", b)
	}
	if f >= millisFrom {
		return 0, errMillis
	}
	return int64(max(-math.MaxInt64, f*1000)), nil
}

func unescapeHelp(s string, openMetrics bool) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	if openMetrics {
		return unescapeValue.Replace(s)
	}
	return unescapeText.Replace(s)
}

var (
	unescapeValue = strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\n`, "\n")
	unescapeText  = strings.NewReplacer(`\\`, `\`, `\n`, "\n")
)
