package bulk

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

// ClusterOptions are the options of a Cluster. All but Member, WaitForMerges, SizeCut and Registerer are required.
type ClusterOptions struct {
	Peers peers.Peers
	// Member is nil on a standalone node.
	Member Member
	// Backfill durably stores the samples of sorted series that this node lacks. It does not modify them. It calls leftOut with
	// the numbers of samples that it neither stores nor has.
	Backfill func(ctx context.Context, all []chunk.Series, leftOut func(series.Fingerprint, chunk.LeftOut)) error
	// WaitForMerges returns when the storage has caught up enough to take more parts. It may be nil.
	WaitForMerges func(context.Context) error
	// SizeCut returns what this node's size limit has deleted since some time, or is about to. It may be nil.
	SizeCut func(since int64) (SizeCut, error)
	// Limits accounts for the memory of the bundles that other nodes send.
	Limits *limit.Limiter

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Member is what an import needs from a node of a cluster, beside its peers.
type Member interface {
	// Joined returns a channel that is closed when the node has its place in the cluster, and may store samples.
	Joined() <-chan struct{}
	// CatchUp returns when the node knows the placement of an epoch, or a later one, which it fetches from another node.
	CatchUp(ctx context.Context, from placement.NodeID, epoch uint64) error
	// RecordLoss durably records that nodes lack samples of a time range, and publishes these gaps until they are repaired.
	RecordLoss(nodes []placement.NodeID, span series.Span) error
	// LastDeletion returns the number of the last deletion that the node knows of.
	LastDeletion() uint64
	// AfterDeletion waits until the node has carried out a deletion and all others that it knows of. Then it calls f with
	// the number of the last one, and carries out no further deletion until f returns. ctx limits only the wait.
	AfterDeletion(ctx context.Context, number uint64, f func(last uint64) error) error
}

// standalone is the Member of a node without a cluster. It has no other replica, and its deletions are synchronous.
type standalone struct{ joined chan struct{} }

func (s standalone) Joined() <-chan struct{}                               { return s.joined }
func (standalone) CatchUp(context.Context, placement.NodeID, uint64) error { return nil }
func (standalone) RecordLoss([]placement.NodeID, series.Span) error        { return nil }
func (standalone) LastDeletion() uint64                                    { return 0 }

func (standalone) AfterDeletion(_ context.Context, _ uint64, f func(uint64) error) error { return f(0) }

// HandlerOptions are the options of a Handler. All but Standby and Registerer are required.
type HandlerOptions struct {
	// TextAsChunks returns Target.TextAsChunks; nil means false.
	TextAsChunks func() bool
	// Relabeling returns the rules that the write path applies to received samples, if any. It may be nil.
	Relabeling func() *relabeling.Rules
	// ClusterID returns the ID of the cluster.
	ClusterID func() string
	// Standby says that the node belongs to a standby, which accepts no imports.
	Standby bool
	// Retention returns the longest retention, and RawRetention that of raw samples. RetentionText describes both for users.
	Retention, RawRetention func() time.Duration
	RetentionText           func() string
	// Expiry returns the policy of retention by selector; nil means none.
	Expiry func() expiry.Policy
	// MaxFuture is how far in the future a timestamp may be.
	MaxFuture time.Duration
	// Slowdown returns the factor by which imports should be slower now; nil means 1.
	Slowdown func() int
	// Merge may store the valid series of a request itself, if they can conflict with stored ones. It may be nil. Since it
	// affects all users, it is not called for those with a scope.
	Merge func(context.Context, []chunk.Series) (stored bool, err error)

	Registerer prometheus.Registerer
}
