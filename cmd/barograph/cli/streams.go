package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/barograph-db/barograph/storage/base/printable"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Streams are where a command writes. The program makes them escape everything, so that no command can forget to.
type Streams struct{ Out, Err io.Writer }

// ErrSilent ends the process with exit code 1. The reason was already printed.
var ErrSilent = errors.New("failed")

// Escape makes a value safe to print within one line or table cell.
func Escape(s string) string { return printable.Escape(s, "") }

// Unescaped returns the stream behind w, for a command's own control sequences.
func Unescaped(w io.Writer) io.Writer {
	if e, ok := w.(printable.Writer); ok {
		return e.To
	}
	return w
}

// WriteData writes a document that other programs read, such as CSV. It is escaped only on a terminal.
func WriteData(w io.Writer, data []byte) error {
	if !IsTerminal(w) {
		w = Unescaped(w)
	}
	_, err := w.Write(data)
	return err
}

// IsTerminal reports whether w is a character device other than the null device.
func IsTerminal(w io.Writer) bool {
	f, ok := Unescaped(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// PrintJSON prints a value as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// PrintErrors prints one line for each of the errors that are joined in err.
func PrintErrors(s Streams, err error) {
	for _, e := range yamlfile.List(err) {
		fmt.Fprintln(s.Err, e)
	}
}
