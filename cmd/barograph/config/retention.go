package config

import (
	"cmp"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/yamlfile"
)

const (
	defaultRetention = Duration(30 * 24 * time.Hour)
	// unlimitedRetention stands in for Prometheus' retention by size alone.
	unlimitedRetention = Duration(100 * 365 * 24 * time.Hour)
)

// tsdbRetention is storage.tsdb.retention, where Prometheus 3.11 and later have their retention.
type tsdbRetention struct {
	Time Duration
	Size Bytes
}

// readStorage reads the retention from the section storage, and returns the keys of that section that have no effect.
func (f *File) readStorage() (unused []string, err error) {
	if f.Storage.IsZero() {
		return nil, nil
	}
	var visit func(path string, n *yaml.Node) error
	visit = func(path string, n *yaml.Node) (err error) {
		switch path {
		case "storage", "storage.tsdb", "storage.tsdb.retention":
			var keys map[string]yaml.Node
			if n.Decode(&keys) != nil {
				return lineError(n, "%s must be %s", path, kindName(yaml.MappingNode))
			}
			for key, value := range keys {
				err = cmp.Or(err, visit(path+"."+key, &value))
			}
			return err
		case "storage.tsdb.retention.time":
			err = n.Decode(&f.tsdbRetention.Time)
		case "storage.tsdb.retention.size":
			err = n.Decode(&f.tsdbRetention.Size)
		default:
			unused = append(unused, path)
		}
		if err != nil {
			return lineError(n, "%s: %s", path, yamlfile.Errors(err)[0].Text)
		}
		return nil
	}
	err = visit("storage", f.Storage.node)
	return unused, err
}

// Retention returns the retention that the flags and the file ask for. The time and the size each come from the flag, else from
// barograph.retention, else from storage.tsdb.retention.
//
// Releases before 0.4.0 ignored that last key, so an upgrade must not delete their data because of it. Unless newData is set, it
// can only lengthen the retention.
func (c *Flags) Retention(f *File, newData bool) Retention {
	r, tsdb := c.Override(f.Barograph).Retention.Retention, f.tsdbRetention
	if newData {
		r.Size = cmp.Or(r.Size, tsdb.Size)
	}
	switch {
	case f.hasRetentionTime, c.given.zeroRetention, c.Storage.Retention.Raw != 0, r.Tiers != Tiers{}:
	case tsdb.Time == 0 && tsdb.Size != 0 && r.Size != 0:
		r.Time = unlimitedRetention
	case tsdb.Time > r.Time, tsdb.Time > 0 && newData:
		r.Time = tsdb.Time
	}
	return r
}

// String returns the retention as Prometheus shows its own.
func (r Retention) String() string {
	if r.Size > 0 {
		return r.Times().String() + " or " + r.Size.String()
	}
	return r.Times().String()
}
