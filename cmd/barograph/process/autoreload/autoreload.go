package autoreload

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// settleTime is how long the files must stay unchanged before they are reloaded.
	settleTime = 2 * time.Second
	// minInterval is the same as in Prometheus.
	minInterval = time.Second
	// maxFileBytes is how much of a file is compared. No configuration file may be as large.
	maxFileBytes = 64 << 20
)

// Options configure Run.
type Options struct {
	// Interval is the time between checks.
	Interval time.Duration
	// Patterns returns the names or glob patterns of the files that the configuration in force was read from.
	Patterns func() []string
	// Requested returns the number of reloads that users have asked for. These may have read files that have since been changed back.
	Requested func() uint64
	// Reload loads and applies the configuration, and reports whether that has succeeded. If again is set, the files are as they
	// were when it last failed.
	Reload func(again bool) (ok bool)
}

// Run reloads after each change until ctx ends. The files may have changed since they were first read, so the first check always
// reloads them.
func Run(ctx context.Context, opts Options) {
	var loaded fingerprint
	failed, requested := false, opts.Requested()
	for backoff.Sleep(ctx, max(opts.Interval, minInterval)) {
		if n := opts.Requested(); n != requested {
			loaded, requested = fingerprint{}, n
		}
		patterns := opts.Patterns()
		current := take(patterns)
		if current == loaded && !failed {
			continue
		}
		for previous := loaded; current != previous; {
			if !backoff.Sleep(ctx, settleTime) {
				return
			}
			previous, current = current, take(patterns)
		}
		// If the new configuration names other files, the fingerprint differs at the next check, and they are read once more. That
		// is better than to miss a change during this reload.
		failed, loaded = !opts.Reload(failed && current == loaded), current
	}
}

// A fingerprint identifies the names and contents of some files.
type fingerprint [sha256.Size]byte

// take returns the fingerprint of the files that match some patterns. Files that can't be read count by their errors.
func take(patterns []string) fingerprint {
	all := sha256.New()
	for _, pattern := range patterns {
		names, _ := filepath.Glob(pattern)
		if len(names) == 0 { // It may be a name with special characters.
			names = []string{pattern}
		}
		for _, name := range names {
			sum, err := hash(name)
			fmt.Fprintf(all, "%q %x %v\n", name, sum, err)
		}
	}
	return fingerprint(all.Sum(nil))
}

func hash(name string) ([]byte, error) {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // Opening a pipe would block.
		return nil, err
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, io.LimitReader(f, maxFileBytes))
	return h.Sum(nil), err
}
