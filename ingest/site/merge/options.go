package merge

import (
	"context"
	"log/slog"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Options are the options of a Merger. All but Expires are required.
type Options struct {
	// Standby says that this site neither repeats pushed groups nor evaluates rules.
	Standby bool
	// Describe returns the current Profile of this site, without its revision.
	Describe func() Profile
	// Lists has the pushed groups of this site.
	Lists grouping.Lists
	// Expires reports whether the groups of a job have a TTL.
	Expires func(job string) bool
	// Deletions returns what users have recently deleted at this site.
	Deletions func() []catalog.Deletion

	// Store reads the samples of this site.
	Store feed.Store
	// Import durably stores sorted series.
	Import func(context.Context, []chunk.Series) error
	// Correct has all nodes apply encoded chunk.Corrections, which lie within a span.
	Correct func(ctx context.Context, span series.Span, encoded []byte) error

	// State is replicated by Propose.
	State   *State
	Propose func(ctx context.Context, state string, command []byte) ([]byte, error)

	Logger *slog.Logger
}
