package scrape

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/prometheus/common/promslog"

	"github.com/barograph-db/barograph/storage/base/filemode"
	"github.com/barograph-db/barograph/storage/base/printable"
)

// failureLogs are the open files of scrape_failure_log_file. A reload reopens them, so that they can be rotated.
type failureLogs map[string]*failureLog

type failureLog struct {
	file *os.File
	*slog.Logger
}

// openFailureLogs opens as many of the files as possible.
func openFailureLogs(paths map[string]bool) (failureLogs, error) {
	logs := failureLogs{}
	var errs []error
	for path := range paths {
		if path == "" {
			continue
		}
		f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
		if err != nil {
			errs = append(errs, fmt.Errorf("scrape_failure_log_file: %w", err))
			continue
		}
		_ = filemode.ExcludeOthers(path) // This fails for a file of another user, who has then chosen its mode.

		format := promslog.NewFormat()
		_ = format.Set("json")
		logs[path] = &failureLog{f, promslog.New(&promslog.Config{Format: format, Writer: printable.Writer{To: f}})}
	}
	return logs, errors.Join(errs...)
}

func (l failureLogs) close() (err error) {
	for _, f := range l {
		err = errors.Join(err, f.file.Close())
	}
	return err
}
