package crashfs

import (
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is a crashable MemFS whose CrashClone may be called at any time.
type Disk struct {
	*vfs.MemFS
	// cloning keeps CrashClone apart from the operations that lock twice.
	cloning sync.Mutex
}

// New returns an empty disk.
func New() *Disk { return &Disk{MemFS: vfs.NewCrashableMem()} }

// CrashClone returns what a power loss would leave of the disk.
func (d *Disk) CrashClone(cfg vfs.CrashCloneCfg) *Disk {
	d.cloning.Lock()
	defer d.cloning.Unlock()
	return &Disk{MemFS: d.MemFS.CrashClone(cfg)}
}

// Link implements vfs.FS.
func (d *Disk) Link(from, to string) error {
	d.cloning.Lock()
	defer d.cloning.Unlock()
	return d.MemFS.Link(from, to)
}

// Lock implements vfs.FS.
func (d *Disk) Lock(name string) (io.Closer, error) {
	d.cloning.Lock()
	defer d.cloning.Unlock()
	return d.MemFS.Lock(name)
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.cloning.Lock()
	defer d.cloning.Unlock()
	return d.MemFS.ReuseForWrite(from, to, category)
}
