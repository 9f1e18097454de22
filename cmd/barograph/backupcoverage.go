package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/barograph-db/barograph/storage/coverage"
)

// errUnacknowledgedLoss fails the commands that vouch for a backup. Dropped days do not, since a size limit causes them all the time.
var errUnacknowledgedLoss = errors.New("the cluster may have lost samples before they were backed up; " +
	"restore what the backup has, and then acknowledge the loss as the problem samples-lost describes")

// printRecordedLosses says what a cluster lacked for good when it wrote a backup.
func printRecordedLosses(w io.Writer, lost coverage.Coverage) {
	for _, m := range lost.Missing {
		if m.Cause == coverage.Dropped {
			fmt.Fprintf(w, "warning: the backup may lack samples %s, which a size limit or a retention had deleted in some shards.\n", spanText(m.Span))
		} else {
			fmt.Fprintf(w, "warning: the cluster may have lost samples %s. The backup has only those that it had copied before.\n", spanText(m.Span))
		}
	}
}
