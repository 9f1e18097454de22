package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

// Error is an error in a file.
type Error struct {
	Line, Column int // from 1; 0 if unknown
	Text         string
}

// Error returns the line and column, and then the text, as compilers do.
func (e *Error) Error() string {
	switch {
	case e.Line == 0:
		return e.Text
	case e.Column == 0:
		return fmt.Sprintf("%d: %s", e.Line, e.Text)
	}
	return fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Text)
}

// At returns an error about a node.
func At(n *yaml.Node, format string, args ...any) error {
	return &Error{Line: n.Line, Column: n.Column, Text: fmt.Sprintf(format, args...)}
}

// List returns the errors that are joined in err, one by one.
func List(err error) (all []error) {
	joined, ok := err.(interface{ Unwrap() []error }) // only the direct parts of a join
	switch {
	case err == nil:
	case ok:
		for _, e := range joined.Unwrap() {
			all = append(all, List(e)...)
		}
	default:
		all = append(all, err)
	}
	return all
}

// fileError is an error in a file, with its path.
type fileError struct {
	path string
	err  error
}

// In adds the path of a file to each error that is joined in err, except errors that already name a file.
func In(path string, err error) error {
	var errs []error
	for _, e := range List(err) {
		if !HasPath(e) {
			e = &fileError{path, e}
		}
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

// HasPath reports whether the error names its file.
func HasPath(err error) bool {
	var in *fileError
	return errors.As(err, &in)
}

// Error returns the path directly before the line, as compilers do.
func (e *fileError) Error() string {
	text := e.err.Error()
	var at *Error
	switch {
	case errors.As(e.err, &at) && at.Line > 0:
		return e.path + ":" + text
	case strings.HasPrefix(text, e.path+": "):
		return text
	}
	return e.path + ": " + text
}

// Unwrap returns the error without the path.
func (e *fileError) Unwrap() error { return e.err }

// File is the text of a file and its documents.
type File struct {
	// Documents has the documents that are not empty.
	Documents []*yaml.Node

	text []byte // in UTF-8
	ends []int  // where each line ends, including its break
}

// Parse parses a text in UTF-8, or in UTF-16 with a byte-order mark. The error is an *Error.
func Parse(text []byte) (*File, error) {
	text, err := textfile.Decode(text)
	if err != nil {
		return nil, &Error{Text: err.Error()}
	}
	f := &File{text: text, ends: lineEnds(text)}
	if f.Documents, err = parse(bytes.NewReader(text)); err != nil {
		src := &counter{text: text}
		_, _ = parse(src) // It returns the same error as before.
		return nil, f.explain(problemOf(err), src.read)
	}
	return f, nil
}

// Single returns the only document, nil if there is none. A second document is an error.
func (f *File) Single() (*yaml.Node, error) {
	switch len(f.Documents) {
	case 0:
		return nil, nil
	case 1:
		return f.Documents[0], nil
	}
	return nil, &Error{Line: f.Documents[1].Line, Text: "a second YAML document begins here, after ---, and only one is allowed"}
}

// parse returns the documents that are not empty.
func parse(r io.Reader) (documents []*yaml.Node, err error) {
	for dec := yaml.NewDecoder(r); ; {
		var doc yaml.Node
		err := dec.Decode(&doc)
		switch {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil:
			return nil, err
		}
		for _, n := range doc.Content {
			if n.ShortTag() != "!!null" {
				documents = append(documents, n)
			}
		}
	}
}

// counter returns a text byte by byte, to know how far the parser has read.
type counter struct {
	text []byte
	read int
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	if c.read == len(c.text) {
		return 0, io.EOF
	}
	n := copy(p, c.text[c.read:c.read+1])
	c.read += n
	return n, nil
}

// breaks are the characters that end a line in YAML. A carriage return with a line feed is one break.
const breaks = "\n\r\u0085\u2028\u2029"

func lineEnds(text []byte) (ends []int) {
	for at := 0; at < len(text); {
		i := bytes.IndexAny(text[at:], breaks)
		if i < 0 {
			return append(ends, len(text))
		}
		at += i
		switch {
		case bytes.HasPrefix(text[at:], []byte("\r\n")):
			at += 2
		case text[at] < 0x80:
			at++
		default:
			at += len(string([]rune(string(text[at:min(at+3, len(text))]))[0]))
		}
		ends = append(ends, at)
	}
	return ends
}

// line returns a line without its break, counted from 1. Lines before the first and after the last are empty.
func (f *File) line(n int) string {
	if n < 1 || n > len(f.ends) {
		return ""
	}
	start := 0
	if n > 1 {
		start = f.ends[n-2]
	}
	return strings.TrimRight(string(f.text[start:f.ends[n-1]]), breaks)
}
