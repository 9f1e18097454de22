package bulk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// A decoded request takes at most itemBytes for each entry, and decodedPerByte for each of its bytes. The shard numbers
	// of snapshots grow the most.
	itemBytes      = 256
	decodedPerByte = 8
)

// CatalogOptions are the options of a CatalogImporter. All are required. An error of a function fails the whole import, which the
// client then repeats.
type CatalogOptions struct {
	Cluster *catalog.Cluster
	Intake  *intake.Intake
	// Appender stores metadata, and Metadata returns all that the cluster has.
	Appender ingest.Appender
	Metadata func(context.Context) ([]frame.Metadata, error)
	// AddRuleGroup adds a group unless its name is taken. at is Catalog.Time.
	AddRuleGroup func(ctx context.Context, g catalog.RuleGroup, at int64) (catalog.Outcome, error)
	// MayChangeRules reports whether the user of a context has the role rules. It is true if there is no user.
	MayChangeRules func(context.Context) bool
	// AddPushedGroups returns an outcome for each pushed group of the catalog.
	AddPushedGroups func(context.Context, *catalog.Catalog) ([]catalog.Outcome, error)
	// AddAlerting adds the records of Catalog.Alerting that the cluster lacks.
	AddAlerting func(context.Context, map[string][]byte) (catalog.AlertingOutcome, error)
	Logger      *slog.Logger
}

// CatalogImporter adds the entries of catalogs that a cluster lacks. It never changes or deletes anything.
//
// The rule groups of a user with a scope become its own, and its metadata, alerting records and snapshots are ignored, since
// they concern all users. Only an admin without a scope may import alerting records, and the groups of other owners.
type CatalogImporter struct {
	opts CatalogOptions
	turn chan struct{} // held during an import, so that the limits on groups hold
}

// NewCatalogImporter returns a CatalogImporter.
func NewCatalogImporter(opts CatalogOptions) *CatalogImporter {
	return &CatalogImporter{opts: opts, turn: make(chan struct{}, 1)}
}

// ServeHTTP imports the catalog in the body of a request.
func (im *CatalogImporter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := im.opts.Intake.Begin("catalog", w, r)
	defer q.End()
	c, err := readCatalog(q)
	if err != nil {
		q.Fail(err)
		return
	}
	if scope.Of(r.Context()) != nil {
		c.Snapshots = nil
	}
	added, err := im.Add(r.Context(), c)
	if err != nil {
		q.Fail(err)
		return
	}
	im.opts.Cluster.Announce(r.Context(), c.Snapshots)
	q.JSON(http.StatusOK, added)
}

func readCatalog(q *intake.Request) (*catalog.Catalog, error) {
	encoding, err := q.Encoding(intake.Identity, intake.Gzip, intake.Zstd)
	if err != nil {
		return nil, err
	}
	body, err := q.Body(encoding)
	if err != nil {
		return nil, err
	}
	if err := q.Take(int64(decodedPerByte*len(body) + itemBytes*min(len(body)/2, catalog.MaxRequestItems))); err != nil {
		return nil, err
	}
	c, err := catalog.DecodeRequest(body)
	if err != nil {
		return nil, &ingest.Error{Reason: ingest.BadMessage, Err: err}
	}
	q.Free()
	return c, nil
}

// Add implements catalog.Importer.
func (im *CatalogImporter) Add(ctx context.Context, c *catalog.Catalog) (added catalog.Added, err error) {
	select {
	case im.turn <- struct{}{}:
		defer func() { <-im.turn }()
	case <-ctx.Done():
		return added, ctx.Err()
	}
	if len(c.PushedGroups)+len(c.RuleGroups) > 0 {
		if err := im.opts.Cluster.Sync(ctx); err != nil {
			return added, err
		}
	}
	if err := im.addMetadata(ctx, c.Metadata, &added); err != nil {
		return added, fmt.Errorf("add metadata: %w", err)
	}
	outcomes, err := im.opts.AddPushedGroups(ctx, c)
	if err != nil {
		return added, fmt.Errorf("add pushed groups: %w", err)
	}
	for i, o := range outcomes {
		added.Count(&added.PushedGroups, "pushed group", grouping.Group(c.PushedGroups[i].Key).String, o)
	}
	if err := im.addAlerting(ctx, c.Alerting, &added); err != nil {
		return added, fmt.Errorf("add silences and alerts: %w", err)
	}
	for _, g := range c.RuleGroups {
		name := func() string { return strconv.Quote(g.String()) }
		o, err := im.addRuleGroup(ctx, g, c.Time)
		if err != nil {
			return added, fmt.Errorf("add rule group %.*s: %w", catalog.MaxName, name(), err)
		}
		added.Count(&added.RuleGroups, "rule group", name, o)
	}
	if added.RuleGroups.Added+added.PushedGroups.Added > 0 {
		im.opts.Logger.Info("Imported rule groups and pushed groups", "rule_groups", added.RuleGroups.Added, "pushed_groups", added.PushedGroups.Added)
	}
	return added, nil
}

var (
	errRulesRole = errors.New("importing rule groups requires the role rules")
	errAdminRole = errors.New("importing the rule groups of another owner requires the role admin")
)

func (im *CatalogImporter) addRuleGroup(ctx context.Context, g catalog.RuleGroup, at int64) (catalog.Outcome, error) {
	switch user := scope.UserOf(ctx); {
	case !im.opts.MayChangeRules(ctx):
		return catalog.Outcome{Rejected: errRulesRole}, nil
	case user.Owner() != "":
		g.Owner = user.Owner()
	case g.Owner != "" && user != nil && !user.Admin:
		return catalog.Outcome{Rejected: errAdminRole}, nil
	}
	return im.opts.AddRuleGroup(ctx, g, at)
}

func (im *CatalogImporter) addAlerting(ctx context.Context, records map[string][]byte, added *catalog.Added) error {
	switch user := scope.UserOf(ctx); {
	case len(records) == 0 || user.Owner() != "":
		added.Alerting.Skipped = len(records)
		return nil
	case user != nil && !user.Admin:
		added.RejectAlerting(len(records), errors.New("importing it requires the role admin"))
		return nil
	}
	o, err := im.opts.AddAlerting(ctx, records)
	added.Alerting = catalog.Counts{Added: len(records) - o.Skipped - o.Rejected, Skipped: o.Skipped}
	if o.Rejected > 0 {
		added.RejectAlerting(o.Rejected, errors.New(o.Reason))
	}
	return err
}

var (
	metricTypes = []model.MetricType{
		"", model.MetricTypeCounter, model.MetricTypeGauge, model.MetricTypeHistogram, model.MetricTypeGaugeHistogram,
		model.MetricTypeSummary, model.MetricTypeInfo, model.MetricTypeStateset, model.MetricTypeUnknown,
	}
	errMetadata = errors.New("the name of the metric is empty, or its type is unknown")
)

// addMetadata stores the metadata of the metrics that have none.
func (im *CatalogImporter) addMetadata(ctx context.Context, all []frame.Metadata, added *catalog.Added) error {
	if len(all) == 0 || scope.Of(ctx) != nil {
		added.Metadata.Skipped += len(all)
		return nil
	}
	present, err := im.opts.Metadata(ctx)
	if err != nil {
		return err
	}
	known := make(map[string]bool, len(present))
	for _, m := range present {
		known[m.Metric] = true
	}
	var fresh []frame.Metadata
	for _, m := range all {
		name := func() string { return strconv.Quote(m.Metric) }
		switch {
		case m.Metric == "" || !slices.Contains(metricTypes, model.MetricType(m.Type)):
			added.Count(&added.Metadata, "metadata", name, catalog.Outcome{Rejected: errMetadata})
		case known[m.Metric]:
			added.Metadata.Skipped++
		default:
			known[m.Metric], fresh = true, append(fresh, m)
		}
	}
	size := catalog.MaxRequestItems
	if limit := im.opts.Intake.Limits().Options().MetadataPerRequest; limit > 0 {
		size = min(size, limit)
	}
	for some := range slices.Chunk(fresh, size) {
		res, err := im.opts.Appender.Append(ctx, &ingest.Batch{Metadata: some})
		if err != nil {
			return err
		}
		added.Metadata.Added += res.Written.Metadata
		if rejected := len(some) - res.Written.Metadata; rejected > 0 {
			name := func() string { return fmt.Sprintf("of %d metrics", rejected) }
			added.Count(&added.Metadata, "metadata", name, catalog.Outcome{Rejected: errors.New(res.Rejections.String())})
			added.Metadata.Rejected += rejected - 1
		}
	}
	return nil
}
