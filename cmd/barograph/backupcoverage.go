package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/barograph-db/barograph/storage/coverage"
)

// recordedLossError fails the commands that vouch for a backup. Dropped days do not, since a size limit causes them all the time.
func recordedLossError(lost coverage.Coverage) error {
	switch {
	case lost.Has(coverage.Lost):
		return errors.New("the cluster may have lost samples before they were backed up; " +
			"restore what the backup has, and then acknowledge the loss as the problem samples-lost describes")
	case lost.Has(coverage.Copying):
		return errors.New("the backup lacks samples that only the other site had; make another one when they have been copied, " +
			"or run barograph cluster acknowledge-loss if a failover has lost them")
	}
	return nil
}

// printRecordedLosses says what a cluster lacked when it wrote a backup.
func printRecordedLosses(w io.Writer, lost coverage.Coverage) {
	for _, m := range lost.Missing {
		switch m.Cause {
		case coverage.Dropped:
			fmt.Fprintf(w, "warning: the backup may lack samples %s, which a size limit or a retention had deleted in some shards.\n", spanText(m.Span))
		case coverage.Copying:
			fmt.Fprintf(w, "warning: the backup may lack samples %s, which its site had yet to copy from the other one.\n", spanText(m.Span))
		default:
			fmt.Fprintf(w, "warning: the cluster may have lost samples %s. The backup has only those that it had copied before.\n", spanText(m.Span))
		}
	}
}
