package catalog

import (
	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// Digests summarize the rule groups, the pushed groups, the push target and Alerting. A hash of its name assigns each entry to
// one of 64 buckets, so that a standby fetches only the buckets that differ.
type Digests [64]uint64

// Buckets is a set of the buckets of Digests, with one bit for each.
type Buckets uint64

// pushTargetBucket is the bucket of Catalog.PushTarget.
const pushTargetBucket = 0

func (g RuleGroup) bucket() uint64 {
	return xxhash.Sum64(g.appendKey(nil)) % uint64(len(Digests{}))
}

func (g PushedGroup) bucket() uint64 {
	return uint64(series.Labels(g.Key).Fingerprint()) % uint64(len(Digests{}))
}

func (r alertingRecord) bucket() uint64 { return xxhash.Sum64String(r.key) % uint64(len(Digests{})) }

func (b Buckets) has(bucket uint64) bool { return b&(1<<bucket) != 0 }

// Digests returns the digests of the catalog.
func (c *Catalog) Digests() *Digests {
	d := &Digests{}
	var b []byte
	for _, g := range c.RuleGroups {
		b = g.append(append(b[:0], g.kind()))
		d[g.bucket()] += xxhash.Sum64(b)
	}
	for _, g := range c.PushedGroups {
		b = g.append(append(b[:0], kindPushedGroup))
		d[g.bucket()] += xxhash.Sum64(b)
	}
	for key, value := range c.Alerting {
		r := alertingRecord{key, value}
		b = r.append(append(b[:0], kindAlerting))
		d[r.bucket()] += xxhash.Sum64(b)
	}
	if len(c.PushTarget) > 0 {
		d[pushTargetBucket] += xxhash.Sum64(c.PushTarget)
	}
	return d
}

// Differing returns the buckets whose digests differ.
func (d *Digests) Differing(other *Digests) (b Buckets) {
	for i := range d {
		if d[i] != other[i] {
			b |= 1 << i
		}
	}
	return b
}

// Select returns the entries in some buckets.
func (c *Catalog) Select(b Buckets) *Catalog {
	out := &Catalog{}
	out.take(c, b)
	return out
}

// Replace returns the entries that Digests cover, with some buckets taken from another one instead.
func (c *Catalog) Replace(b Buckets, other *Catalog) *Catalog {
	out := c.Select(^b)
	out.take(other, b)
	return out
}

func (c *Catalog) take(from *Catalog, b Buckets) {
	for _, g := range from.RuleGroups {
		if b.has(g.bucket()) {
			c.RuleGroups = append(c.RuleGroups, g)
		}
	}
	for _, g := range from.PushedGroups {
		if b.has(g.bucket()) {
			c.PushedGroups = append(c.PushedGroups, g)
		}
	}
	for key, value := range from.Alerting {
		if r := (alertingRecord{key, value}); b.has(r.bucket()) {
			c.addAlerting(r)
		}
	}
	if b.has(pushTargetBucket) {
		c.PushTarget = from.PushTarget
	}
}
