package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/series"
)

// ErrNoBackups means that a bucket has no manifest of any cluster.
var ErrNoBackups = errors.New("no backups were found")

// Options are the settings of a Source. The zero value works.
type Options struct {
	// RetryTimeout is how long a failed read is retried; default 3 minutes, in which an S3 server can restart.
	RetryTimeout time.Duration
	// Retrying is called, possibly concurrently, when the bucket begins to fail. It may be nil.
	Retrying func(error)
	// RegexLimits apply to the matchers of each deletion.
	RegexLimits series.RegexLimits
}

// Source is a bucket with the backups of any number of clusters.
type Source struct{ bucket *retryingBucket }

// NewSource returns the backups in a bucket. It does no I/O.
func NewSource(b bucket.Bucket, o Options) *Source {
	o.RetryTimeout = cmp.Or(o.RetryTimeout, 3*time.Minute)
	return &Source{&retryingBucket{Bucket: b, options: o}}
}

// Cluster is a cluster that has backups.
type Cluster struct {
	// Name and Region are empty if none of its manifests can be read.
	ID, Name, Region string
	// Followed has the IDs of the clusters that it has followed, as its newest manifest names them.
	Followed []string
	// Drill is set if its newest backup was written during a drill.
	Drill bool
	// Entries are the manifests of one branch, the oldest first. There is at least one.
	Entries archive.History
	// Branches has all branches. If there are several, Entries are those of the last one, which may be any writer's.
	Branches []archive.Branch
	// Branch is the ID of the branch that On has chosen, if any.
	Branch string

	archive *archive.Archive
	limits  series.RegexLimits
}

// Newest returns the time of the newest backup.
func (c *Cluster) Newest() int64 { return c.Entries[len(c.Entries)-1].Time }

// Succeeds reports whether the cluster has followed another one, and has newer backups. The other one's are outdated then.
func (c *Cluster) Succeeds(other *Cluster) bool {
	return slices.Contains(c.Followed, other.ID) && c.Newest() > other.Newest()
}

// Successor returns the cluster with the newest backups among those that succeed this one, or nil. all is the result of Clusters.
func (c *Cluster) Successor(all []*Cluster) *Cluster {
	for _, other := range slices.Backward(all) {
		if other.Succeeds(c) {
			return other
		}
	}
	return nil
}

// On returns the cluster with only one of its branches.
func (c *Cluster) On(b archive.Branch) *Cluster {
	one := *c
	one.Entries, one.Branches, one.Branch = b.History, []archive.Branch{b}, b.ID
	return &one
}

// Clusters returns the clusters that have backups, in the order of their newest ones. It returns ErrNoBackups if there are none.
func (s *Source) Clusters(ctx context.Context) ([]*Cluster, error) {
	ids, err := archive.Clusters(ctx, s.bucket)
	if err != nil {
		return nil, err
	}
	var all []*Cluster
	for _, id := range ids {
		c := &Cluster{ID: id, archive: archive.New(s.bucket, id), limits: s.bucket.options.RegexLimits}
		history, err := c.archive.Manifests(ctx)
		if err != nil {
			return nil, err
		}
		if len(history) == 0 {
			continue
		}
		c.Branches = history.Branches()
		for i := range c.Branches {
			if err := c.readBranch(ctx, history, &c.Branches[i]); err != nil {
				return nil, err
			}
		}
		all = append(all, c)
	}
	switch {
	case len(all) == 0 && slices.Contains(ids, "manifests"):
		return nil, fmt.Errorf("%w: this is the directory of one cluster, so name its parent instead", ErrNoBackups)
	case len(all) == 0:
		return nil, ErrNoBackups
	}
	slices.SortStableFunc(all, func(a, b *Cluster) int { return cmp.Compare(a.Newest(), b.Newest()) })
	return all, nil
}

// readBranch corrects a branch by its newest readable manifest, and makes it the one that the cluster describes.
func (c *Cluster) readBranch(ctx context.Context, history archive.History, b *archive.Branch) error {
	c.Entries = b.History
	err := c.walk(ctx, len(c.Entries)-1, func(m *archive.Manifest) (bool, error) {
		c.Name, c.Region = m.Name, m.Region
		c.Followed, c.Drill = m.Followed, m.Drill
		b.History = history.Line(b.Last(), m.Foreign...)
		return true, nil
	})
	c.Entries = b.History
	if errors.Is(err, archive.ErrNewer) { // That must not hide the other clusters.
		return nil
	}
	return err
}

// walk calls visit with the readable manifests from Entries[from] back to the oldest one, until it is done.
func (c *Cluster) walk(ctx context.Context, from int, visit func(*archive.Manifest) (done bool, err error)) error {
	for _, e := range slices.Backward(c.Entries[:from+1]) {
		m, err := c.archive.Manifest(ctx, e)
		done := false
		if err == nil {
			done, err = visit(m)
		}
		if err == nil && done || err != nil && !isLost(err) {
			return err
		}
	}
	return nil
}

// Choose returns the clusters that a user may mean. name is an ID, a name or the beginning of an ID, in that order of
// precedence. If it is empty, all clusters are meant except for the one with the ID target, unless that is the only one.
func Choose(all []*Cluster, name, target string) []*Cluster {
	tests := []func(*Cluster) bool{
		func(c *Cluster) bool { return c.ID == name },
		func(c *Cluster) bool { return c.Name == name },
		func(c *Cluster) bool { return strings.HasPrefix(c.ID, name) },
	}
	if name == "" {
		tests = []func(*Cluster) bool{func(c *Cluster) bool { return c.ID != target || len(all) == 1 }}
	}
	for _, meant := range tests {
		if some := slices.DeleteFunc(slices.Clone(all), func(c *Cluster) bool { return !meant(c) }); len(some) > 0 {
			return some
		}
	}
	return nil
}
