package fitness

import (
	"io"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// slowAfter is the duration from which Pebble reports an operation. It repeats that every two seconds.
	slowAfter = time.Second
	// maxReportGap is the most time between two reports that counts as a stall. For the rest, the process was frozen.
	maxReportGap = 3 * time.Second
	// endedAfter is how long after its last report an operation is taken to have ended.
	endedAfter = 5 * time.Second
	// crawlingAfter is how long slow operations may follow each other before they count as a stall. Raft and the dispatcher
	// need several syncs within their timeouts, so a leader whose syncs each take three seconds sends no alerts.
	crawlingAfter = 2 * StalledAfter
)

// Disk is a file system that notices writes and syncs that stall or fail. Its files must be closed, and only one goroutine at a
// time may write or sync each of them: Pebble's health checks require that.
type Disk struct {
	vfs.FS
	checks   io.Closer
	announce func()

	mu struct {
		sync.Mutex
		slow map[string]slowOperation // by path
		// firstReport and lastReport delimit the latest run of reports without a pause of endedAfter.
		firstReport, lastReport time.Time
		failure                 failure
	}
}

type slowOperation struct {
	duration time.Duration
	reported time.Time
}

// NewDisk wraps a file system. It calls announce when writes or syncs begin to fail, and holds their errors back until that
// returns, since the process may end as soon as a store sees one.
func NewDisk(fs vfs.FS, announce func()) *Disk {
	d := &Disk{announce: announce}
	d.mu.slow = map[string]slowOperation{}
	d.FS, d.checks = vfs.WithDiskHealthChecks(fs, slowAfter, nil, d.recordSlow)
	return d
}

// Close stops the health checks.
func (d *Disk) Close() error { return d.checks.Close() }

func (d *Disk) recordSlow(info vfs.DiskSlowInfo) {
	if info.OpType == vfs.OpTypeRemoveAll { // It consists of any number of operations.
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.extendRunLocked()
	last := d.mu.slow[info.Path]
	running := last.duration + min(time.Since(last.reported), maxReportGap)
	d.mu.slow[info.Path] = slowOperation{duration: min(running, info.Duration), reported: time.Now()}
}

// stall returns for how long the slowest current operation has been pending while the process was running.
func (d *Disk) stall() (longest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for path, op := range d.mu.slow {
		if time.Since(op.reported) >= endedAfter {
			delete(d.mu.slow, path)
			continue
		}
		longest = max(longest, op.duration)
	}
	return longest
}

// timeSync calls a sync. Pebble samples too rarely to see all those of a few seconds.
func (d *Disk) timeSync(sync func() error) error {
	began := time.Now()
	err := sync()
	if time.Since(began) > slowAfter {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.extendRunLocked()
	}
	return err
}

// extendRunLocked notes that an operation is slow now.
func (d *Disk) extendRunLocked() {
	if time.Since(d.mu.lastReport) >= endedAfter {
		d.mu.firstReport = time.Now()
	}
	d.mu.lastReport = time.Now()
}

// crawls reports whether some operation has been slow all the time for crawlingAfter.
func (d *Disk) crawls() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.mu.lastReport) < endedAfter && d.mu.lastReport.Sub(d.mu.firstReport) >= crawlingAfter
}
