package main

import (
	"io"
	"os"

	"golang.org/x/term"

	"github.com/barograph-db/barograph/storage/base/printable"
)

// escape makes a value safe to print within one line or table cell.
func escape(s string) string { return printable.Escape(s, "") }

// unescaped returns the stream behind w, for a command's own control sequences.
func unescaped(w io.Writer) io.Writer {
	if e, ok := w.(printable.Writer); ok {
		return e.To
	}
	return w
}

// writeData writes a document that other programs read, such as CSV. It is escaped only on a terminal.
func writeData(w io.Writer, data []byte) error {
	if !isTerminal(w) {
		w = unescaped(w)
	}
	_, err := w.Write(data)
	return err
}

// isTerminal reports whether w is a character device other than the null device.
func isTerminal(w io.Writer) bool {
	f, ok := unescaped(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
