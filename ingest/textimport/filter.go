package textimport

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// PlaceholdersParam with the value "true" makes the server skip placeholder lines. They keep the numbers of the others.
	PlaceholdersParam = "placeholders"
	placeholder       = "#"
)

// Filter reads the samples of a text for a client that sends them as chunks, and takes those of a time range out of it. It leaves
// every line that it cannot read as it is, so that the server reports the errors.
type Filter struct {
	text  *bufio.Reader
	span  series.Span
	state importer // only for the format, the type of the current family and the extra labels
}

// NewFilter reads the first piece of a text in UTF-8. The content type and the extra labels are those of the request.
func NewFilter(text io.Reader, contentType string, extraLabels []string, span series.Span) (*Filter, error) {
	extra, err := ingest.ParseExtraLabels(extraLabels, 0)
	if err != nil {
		return nil, err
	}
	f := &Filter{text: bufio.NewReaderSize(text, pieceBytes), span: span, state: importer{hash: ingest.NewHasher(), extra: extra}}
	if f.state.openMetrics, f.state.unsaid, err = isOpenMetrics(contentType); err != nil {
		return nil, err
	}

	piece, err := f.text.Peek(pieceBytes)
	whole := errors.Is(err, io.EOF)
	if err != nil && !whole {
		return nil, err
	}
	if !whole {
		piece = piece[:bytes.LastIndexByte(piece, '\n')+1]
	}
	if f.state.unsaid {
		f.state.openMetrics = looksOpenMetrics(piece, whole)
	}
	return f, nil
}

// OpenMetrics reports the format of the text.
func (f *Filter) OpenMetrics() bool { return f.state.openMetrics }

// Run passes the samples in the time range to take, and copies the rest of the text, with a placeholder for each of their lines. It
// passes the other samples that have a timestamp to kept. The labels are valid during the calls.
func (f *Filter) Run(rest io.Writer, take, kept func(series.Labels, series.Sample) error) error {
	out := bufio.NewWriter(rest)
	var last seriesText
	for continued := false; ; {
		line, readErr := f.text.ReadSlice('\n')
		tooLong := errors.Is(readErr, bufio.ErrBufferFull)
		if readErr != nil && !tooLong && !errors.Is(readErr, io.EOF) {
			return readErr
		}

		if !continued && !tooLong && !f.state.ended {
			taken, err := f.takeLine(f.trim(line), &last, take, kept)
			if err != nil {
				return err
			}
			switch {
			case taken:
				line = []byte(placeholder + "\n")
			case string(f.trim(line)) == placeholder: // An empty comment must not pass for a sample.
				line = []byte("##\n")
			}
		}
		continued = tooLong

		if _, err := out.Write(line); err != nil {
			return err
		}
		if errors.Is(readErr, io.EOF) {
			return out.Flush()
		}
	}
}

// seriesText has the labels of the last series, which an export repeats for many lines.
type seriesText struct {
	text   []byte
	labels series.Labels
}

func (f *Filter) takeLine(line []byte, last *seriesText, take, kept func(series.Labels, series.Sample) error) (bool, error) {
	im := &f.state
	if len(line) > 0 && line[0] == '#' {
		_ = im.comment(line) // The server reports it.
		im.batch.Reset()
		last.text = last.text[:0] // Its type may have changed.
		return false, nil
	}

	text, s, ok := f.parse(line)
	if !ok {
		return false, nil
	}
	if !bytes.Equal(text, last.text) {
		last.text = last.text[:0]
		var err error
		if im.pairs, err = im.appendPairs(im.pairs[:0], &sourceLine{text: text, kind: im.kind}); err != nil {
			return false, nil //nolint:nilerr // The server reports it.
		}
		if last.labels, err = series.FromPairs(last.labels[:0], im.pairs); err != nil || last.labels.Validate() != nil {
			return false, nil //nolint:nilerr // Likewise.
		}
		last.text = append(last.text, text...)
	}

	// Chunks cannot carry an exemplar.
	if s.t < f.span.Mint || s.t > f.span.Maxt || len(s.exemplar) > 0 {
		return false, kept(last.labels, series.Sample{T: s.t, V: s.v})
	}
	return true, take(last.labels, series.Sample{T: s.t, V: s.v})
}

func (f *Filter) trim(line []byte) []byte {
	line = bytes.TrimSuffix(bytes.TrimSuffix(line, []byte{'\n'}), []byte{'\r'})
	if !f.state.openMetrics {
		line = bytes.TrimLeft(line, " \t")
	}
	return line
}

// parse returns the series and the sample of a line, and whether that is valid and has a timestamp.
func (f *Filter) parse(line []byte) (text []byte, _ sample, ok bool) {
	if len(line) == 0 || line[0] == '#' {
		return nil, sample{}, false
	}
	end, err := seriesEnd(line, f.state.openMetrics)
	if err != nil {
		return nil, sample{}, false
	}
	s, err := parseSample(line[end:], f.state.openMetrics)
	wrongUnit := !f.state.openMetrics && inSeconds(s.t)
	return line[:end], s, err == nil && s.timed && !wrongUnit
}
