package promdata

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// The names that Thanos, Cortex and Mimir use in a bucket.
const (
	deletionMark = "deletion-mark.json"
	markersDir   = "markers"
	bucketIndex  = "bucket-index.json.gz"
	tenantLabel  = "__org_id__"
)

// partLabels mark blocks that have only a part of what one source has written.
var partLabels = []string{"__compactor_shard_id__", "__ingester_id__", "__shard_id__", "__out_of_order__"}

// markedForDeletion reports whether a block has a deletion mark, of its own or among the markers of its tenant.
func markedForDeletion(block string) bool {
	dir, id := filepath.Split(filepath.Clean(block))
	return exists(filepath.Join(block, deletionMark)) || exists(filepath.Join(dir, markersDir, id+"-"+deletionMark))
}

// tenantOf returns the name of a directory if it is evidently the folder of a tenant.
func tenantOf(dir string) string {
	if exists(filepath.Join(dir, bucketIndex)) || exists(filepath.Join(dir, markersDir)) {
		return filepath.Base(dir)
	}
	return ""
}

// addTenants adds the blocks of a bucket that has a folder for each tenant. It adds nothing if a folder has a WAL: these are the
// data directories of several servers, whose logs must not be left out.
func (d *Dir) addTenants(entries []os.DirEntry) error {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e os.DirEntry) bool {
		info, err := os.Stat(filepath.Join(d.path, e.Name()))
		return err != nil || !info.IsDir() || strings.HasPrefix(e.Name(), ".") || e.Name() == "lost+found"
	})
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return exists(filepath.Join(d.path, e.Name(), walName)) }) ||
		exists(filepath.Join(d.path, walName)) {
		return nil
	}
	for _, e := range entries {
		dir := filepath.Join(d.path, e.Name())
		blocks, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		d.addBlocks(dir, blocks, e.Name())
	}
	return nil
}

// Tenants returns the sorted tenants of the blocks that are read.
func (d *Dir) Tenants() (all []string) {
	for _, b := range d.Blocks {
		if b.Tenant != "" {
			all = append(all, b.Tenant)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// LabelTenants adds the tenant of each block to its external labels.
func (d *Dir) LabelTenants(name string) {
	for _, blocks := range [][]Block{d.Blocks, d.Downsampled, d.Deleted} {
		for i := range blocks {
			if b := &blocks[i]; b.Tenant != "" {
				b.Labels = labels.NewBuilder(b.Labels).Set(name, b.Tenant).Labels()
				b.tenantLabel = name
			}
		}
	}
}
