package main

import (
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// droppedCount returns the count in a header about what relabeling has dropped, or 0 if there is none.
func droppedCount(header http.Header, name string) int64 {
	n, err := strconv.ParseInt(header.Get(name), 10, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// printDropped says how many samples or exemplars the server has dropped on purpose, if any.
func printDropped(w io.Writer, n int64, noun string) {
	if n > 0 {
		fmt.Fprintf(w, "the server's relabeling rules dropped %s\n", cli.Counted(n, noun))
	}
}
