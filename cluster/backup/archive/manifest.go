package archive

import (
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

// Ref refers to an object by its checksum.
type Ref struct {
	// Key is relative to the directory of the cluster.
	Key    string `json:"key"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// Range is a time range in Unix milliseconds. Both ends are inclusive.
type Range struct {
	Mint int64 `json:"mint"`
	Maxt int64 `json:"maxt"`
}

// Span returns the range as a series.Span.
func (r Range) Span() series.Span { return series.Span(r) }

// Manifest describes one backup. Its times are Unix milliseconds.
type Manifest struct {
	Version int `json:"version"`
	// Cluster is the ID of the cluster. Name is its --cluster.name, or the name of a standalone node.
	Cluster  string `json:"cluster"`
	Name     string `json:"name"`
	Region   string `json:"region,omitempty"`
	Software string `json:"software,omitempty"`
	// Followed has the IDs of the clusters that this one has been a standby of, or active beside.
	Followed []string `json:"followed,omitempty"`
	// Drill is set if the cluster is a standby that has been promoted for a drill.
	Drill bool `json:"drill,omitempty"`

	// Number is higher than that of any manifest that the writer has seen. It is 0 in version 1, which lacks the next two
	// fields too.
	Number uint64 `json:"number,omitempty"`
	// Parent is the key of the manifest that this one continues; empty for the first.
	Parent string `json:"parent,omitempty"`
	// Forked is set if the writer has seen the head of another branch, and has left that open.
	Forked bool `json:"forked,omitempty"`
	// Foreign has the hashes of manifests of other branches, which must not stand in for a lost predecessor.
	Foreign []string `json:"foreign,omitempty"`

	// Retention is how long the cluster keeps samples in any form, in milliseconds; 0 if that is unknown.
	Retention int64 `json:"retention,omitempty"`
	// RetentionRules keep some series for less time.
	RetentionRules expiry.Rules `json:"retention_rules,omitempty"`
	// Deleted is the number of the last deletion that the backup reflects.
	Deleted uint64 `json:"deleted,omitempty"`

	// Time is when the manifest was written, by a clock that may be wrong. In version 1, it increases with each manifest.
	Time int64 `json:"time"`
	// Complete is set if the round copied everything that had changed when it began. An incomplete backup still has
	// everything that the earlier ones had.
	Complete bool `json:"complete"`
	// CompleteAt is when the last complete round began, or 0 if there was none. The backup has what was acknowledged by then.
	CompleteAt int64 `json:"completeAt,omitempty"`
	// Missing has the sample times with later changes that the backup may lack, in ascending order.
	Missing []Range `json:"missing,omitempty"`
	// Coverage has the samples that the cluster itself lacked, and that even a complete round could not copy.
	Coverage coverage.Coverage `json:"coverage,omitzero"`

	// Catalog is zero if the cluster's catalog has not been read yet.
	Catalog Ref `json:"catalog,omitzero"`
	// Days are in ascending order. A day appears twice if its list was lost, and has not been replaced in full.
	Days []Day `json:"days,omitempty"`
}

// Day refers to the list of the segments that begin on one day (UTC).
type Day struct {
	// Start is the midnight at which the day begins.
	Start int64 `json:"start"`
	// Range covers the samples. It may extend to the end of the month.
	Range
	// Samples and Bytes are the sums over the data objects.
	Samples int64 `json:"samples"`
	Bytes   int64 `json:"bytes"`
	List    Ref   `json:"list"`
}

// List has the segments of a day. They may overlap, in which case some samples appear more than once.
type List struct {
	Version  int       `json:"version"`
	Segments []Segment `json:"segments"`
}

// Segment is what the cluster had of a time range and some partitions of the series when it was read. It is the unit that
// is compared and replaced.
type Segment struct {
	Range
	// Partitions are the partitions. The objects may have series of others, which newer segments have replaced.
	Partitions feed.Partitions `json:"parts"`
	// ReadAt is when it was read.
	ReadAt int64 `json:"readAt"`
	// Deleted is the number of the last deletion that was carried out before. Later deletions hide some of its samples.
	Deleted uint64 `json:"deleted,omitempty"`
	// Digest is that of the samples, if the segment is meant to be compared with the cluster.
	Digest *Digest `json:"digest,omitempty"`
	// Counts has the partitions with series.
	Counts []Count `json:"counts,omitempty"`
	// Retained is when the cluster was found to have lost some of these samples, or 0.
	Retained int64 `json:"retained,omitempty"`
	// Objects are in the order of their series. There is at least one.
	Objects []Object `json:"objects"`
}

// Count is the amount of data in one partition.
type Count struct {
	Part    uint8 `json:"part"`
	Series  int64 `json:"series"`
	Samples int64 `json:"samples"`
}

// Digest is a checksum of samples that does not depend on their encoding.
type Digest struct {
	Sum     uint64 `json:"sum,string"`
	Samples uint64 `json:"samples"`
}

// Object is a bundle.
type Object struct {
	Ref
	// Range covers the samples.
	Range
	Series int `json:"series"`
	// Samples counts the first and the last sample of each window.
	Samples int64 `json:"samples"`
}

// Summarize returns the Day of some segments, without its list. There must be at least one.
func Summarize(start int64, segments []Segment) Day {
	d := Day{Start: start, Range: segments[0].Objects[0].Range}
	for _, s := range segments {
		for _, o := range s.Objects {
			d.Mint, d.Maxt = min(d.Mint, o.Mint), max(d.Maxt, o.Maxt)
			d.Samples, d.Bytes = d.Samples+o.Samples, d.Bytes+o.Size
		}
	}
	return d
}
