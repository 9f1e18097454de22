package textimport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/barograph-db/barograph/storage/series"
)

// TimestampParam gives the samples without a timestamp the same one in all parts, in Unix milliseconds.
const TimestampParam = "default_timestamp"

// Part is some lines of a text, which can be imported by themselves.
type Part struct {
	Text        []byte
	OpenMetrics bool
	// LineOffset added to the number of a line gives its number in the whole text.
	LineOffset int64
}

// Split calls send with parts of a text in UTF-8, each of which ends with the line that brings it to minBytes. A part repeats the
// last TYPE line, on which the values of le and quantile depend. It is valid during the call.
func Split(text io.Reader, contentType string, minBytes int, send func(Part) error) error {
	f, err := NewFilter(text, contentType, nil, series.Span{Maxt: -1})
	if err != nil {
		return err
	}

	part := Part{OpenMetrics: f.OpenMetrics()}
	var typeLine []byte
	for lines, hasEnded := int64(0), false; ; lines++ {
		line, err := f.text.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF):
			part.Text = append(part.Text, line...)
			return send(part)
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("line %d is longer than %d bytes", lines+1, pieceBytes)
		case err != nil:
			return err
		case hasEnded && len(part.Text) >= 2*minBytes:
			return errors.Join(send(part), errAfterEOF)
		}

		if len(part.Text) >= minBytes && !hasEnded {
			if part.OpenMetrics {
				part.Text = append(part.Text, "# EOF\n"...)
			}
			if err := send(part); err != nil {
				return err
			}
			part.Text = append(part.Text[:0], typeLine...)
			part.LineOffset = lines - int64(bytes.Count(typeLine, []byte{'\n'}))
		}

		part.Text = append(part.Text, line...)
		trimmed := f.trim(line)
		hasEnded = hasEnded || part.OpenMetrics && string(trimmed) == "# EOF"
		if comment, ok := bytes.CutPrefix(trimmed, []byte{'#'}); ok && bytes.HasPrefix(bytes.TrimSpace(comment), []byte("TYPE")) {
			typeLine = append(typeLine[:0], line...)
		}
	}
}
