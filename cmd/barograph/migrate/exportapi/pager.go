package exportapi

import "github.com/barograph-db/barograph/querier/api"

// growAfter is the number of successful requests after which a larger one is tried.
const growAfter = 8

// Pager chooses how many of the smallest shards a request covers. That width is a power of two.
type Pager struct {
	width     int
	successes int // since the width changed
}

// NewPager returns a Pager that begins with all shards.
func NewPager() Pager { return Pager{width: api.MaxExportShards} }

// Next returns the width of the request that begins at a shard. It must divide the shard's number.
func (p *Pager) Next(shard int) int {
	width := p.width
	for shard%width != 0 {
		width /= 2
	}
	return width
}

// Succeeded records that a request fitted into a response.
func (p *Pager) Succeeded() {
	p.successes++
	if p.successes >= growAfter && p.width < api.MaxExportShards {
		*p = Pager{width: 2 * p.width}
	}
}

// Halve records that a request of this width was too large. It returns false if there is no smaller one.
func (p *Pager) Halve(width int) bool {
	if width == 1 {
		return false
	}
	*p = Pager{width: width / 2}
	return true
}
