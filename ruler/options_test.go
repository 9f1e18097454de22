package ruler_test

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/rules"
)

// options has a function for the methods of each interface in ruler.Options, so that a test can replace one of them.
type options struct {
	ruler.Options

	Query       ruler.QueryFunc
	QueryGlobal func(ctx context.Context, expr string, at int64, q ruler.GlobalQuery) (promql.Vector, error)
	Last        func(ctx context.Context, with labels.Labels, mint, maxt int64) ([]ruler.Sample, error)
	HasLabel    func(ctx context.Context, metric, label string) (bool, error)

	Members       func() []assign.Member
	Changed       func() <-chan struct{} // nil if changes are not signalled
	Propose       func(ctx context.Context, command []byte) ([]byte, error)
	Arrivals      func(ctx context.Context, from, to int64) ([]arrival.Report, bool)
	LossAnnounced func() bool // nil if no loss is ever announced

	OtherSite   func() ruler.OtherSite // nil unless the cluster is paired
	MergedUntil func() int64           // nil if nothing is ever merged
}

func (o *options) build() ruler.Options {
	built := o.Options
	built.Queries, built.Cluster, built.Sites = stubs{o}, stubs{o}, stubs{o}
	return built
}

// stubs implements ruler.Queries, ruler.Cluster and ruler.Sites with the functions of options.
type stubs struct{ o *options }

func (s stubs) Query(ctx context.Context, expr string, at int64) (promql.Vector, error) {
	return s.o.Query(ctx, expr, at)
}

func (s stubs) QueryGlobal(ctx context.Context, expr string, at int64, q ruler.GlobalQuery) (promql.Vector, error) {
	return s.o.QueryGlobal(ctx, expr, at, q)
}

func (s stubs) Last(ctx context.Context, with labels.Labels, mint, maxt int64) ([]ruler.Sample, error) {
	return s.o.Last(ctx, with, mint, maxt)
}

func (s stubs) HasLabel(ctx context.Context, metric, label string) (bool, error) {
	return s.o.HasLabel(ctx, metric, label)
}

func (s stubs) Propose(ctx context.Context, command []byte) ([]byte, error) {
	return s.o.Propose(ctx, command)
}

func (s stubs) Arrivals(ctx context.Context, from, to int64) ([]arrival.Report, bool) {
	return s.o.Arrivals(ctx, from, to)
}

func (s stubs) Members() []assign.Member   { return s.o.Members() }
func (s stubs) LossAnnounced() bool        { return s.o.LossAnnounced != nil && s.o.LossAnnounced() }
func (s stubs) Paired() bool               { return s.o.OtherSite != nil }
func (s stubs) OtherSite() ruler.OtherSite { return s.o.OtherSite() }

func (s stubs) Changed() <-chan struct{} {
	if s.o.Changed == nil {
		return nil
	}
	return s.o.Changed()
}

func (s stubs) MergedUntil() int64 {
	if s.o.MergedUntil == nil {
		return 0
	}
	return s.o.MergedUntil()
}

// cheapKey is set in the context of a cheap group's queries.
type cheapKey struct{}

// limits implements ruler.Limits with fixed accounts.
type limits struct {
	uploads rules.Account
	alerts  alert.Account
}

func (l limits) UploadAccount(context.Context) (rules.Account, func()) { return l.uploads, func() {} }
func (l limits) AlertAccount(context.Context, bool) alert.Account      { return l.alerts }

func (limits) MarkCheap(ctx context.Context) context.Context {
	return context.WithValue(ctx, cheapKey{}, true)
}
