package export

import "github.com/barograph-db/barograph/querier/api"

// cursor marks how far an export has come.
type cursor struct {
	// Time is where the current period begins, in milliseconds. Everything before it is exported.
	Time int64 `json:"time"`
	// Shard is how many of the api.MaxExportShards smallest shards of that period are exported.
	Shard int `json:"shard"`
}

// growAfter is the number of successful requests after which a larger one is tried.
const growAfter = 8

// pager chooses how many of the smallest shards a request covers. That width is a power of two.
type pager struct {
	width     int
	successes int // since the width changed
}

func newPager() pager { return pager{width: api.MaxExportShards} }

// next returns the width of the request that begins at a shard. It must divide the shard's number.
func (p *pager) next(shard int) int {
	width := p.width
	for shard%width != 0 {
		width /= 2
	}
	return width
}

// succeeded records that a request fitted into a response.
func (p *pager) succeeded() {
	p.successes++
	if p.successes >= growAfter && p.width < api.MaxExportShards {
		*p = pager{width: 2 * p.width}
	}
}

// halve records that a request of this width was too large. It returns false if there is no smaller one.
func (p *pager) halve(width int) bool {
	if width == 1 {
		return false
	}
	*p = pager{width: width / 2}
	return true
}
