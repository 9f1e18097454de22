package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/frame"
)

// openCatalog prepares reading the cluster's state beside its samples, which a standby does too. It starts nothing.
func (s *stack) openCatalog(c *scope) error {
	file, lost, err := grouping.OpenFile(s.cfg.disk, s.cfg.Storage.Path)
	if err != nil {
		return fmt.Errorf("read the list of pushed series: %w", err)
	}
	c.onStop(file.Close)
	if lost > 0 {
		s.logger.Warn("The end of the file of pushed groups is corrupt; its newest groups are not stored again until they are pushed",
			"file", grouping.FileName, "bytes", lost)
	}
	if s.member == nil {
		wasMissing, err := file.Create()
		if wasMissing && s.expectsFiles {
			s.logger.Warn("The file of pushed groups is missing; its groups are not stored again until they are pushed", "file", grouping.FileName)
		}
		if err != nil { // The disk may be full.
			s.logger.Warn("Could not create the file of pushed groups; the first push tries again", "err", err)
		}
	}

	opts := catalog.ClusterOptions{Peers: s.peers, Origin: catalog.OpenOrigin(s.cfg.disk, s.cfg.Storage.Path, s.logger), Logger: s.logger}
	if s.member != nil {
		opts.Barrier = func(ctx context.Context) error {
			_, err := s.peers.Propose(ctx, ledger.Name, new(ledger.Command).Encode()) // The ledger rejects an empty command.
			return err
		}
	}
	s.pushFile, s.catalogs = file, catalog.NewCluster(opts)
	return nil
}

// readCatalog returns the current catalog of the whole cluster. It reads no samples.
func (s *stack) readCatalog(ctx context.Context) (*catalog.Catalog, error) {
	c, err := s.readGroups(ctx)
	if err != nil {
		return nil, err
	}
	metadata, err := s.engine.Metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the metadata of metrics: %w", err)
	}
	return c, s.completeCatalog(c, metadata)
}

// completeCatalog adds metadata and deletions to a catalog with groups.
func (s *stack) completeCatalog(c *catalog.Catalog, metadata []frame.Metadata) error {
	c.Metadata, c.Deletions = metadata, s.states.deletions.All()
	if err := c.Check(); err != nil { // Senders repeat their metadata, but nothing else would bring back the groups.
		s.logger.Warn("Leaving the metadata of metrics out of a backup or snapshot", "err", err)
		c.Metadata = nil
		return c.Check()
	}
	return nil
}

// readGroups returns a catalog with the cluster's current rule groups and pushed groups.
func (s *stack) readGroups(ctx context.Context) (*catalog.Catalog, error) {
	if err := s.catalogs.Sync(ctx); err != nil {
		return nil, err
	}
	return s.knownGroups(), nil
}

// knownGroups returns a catalog with the rule groups, pushed groups and alerting records that this node knows.
func (s *stack) knownGroups() *catalog.Catalog {
	c := &catalog.Catalog{Alerting: s.states.alerting.Export()}
	for _, g := range s.ruling.Load().Managed("") {
		c.RuleGroups = append(c.RuleGroups, catalog.RuleGroup{
			Owner: g.Key.Owner, Namespace: g.Key.Namespace, Name: g.Key.Name, Definition: g.YAML,
			Global: g.Mode.IsGlobal(), PartialResponse: g.Mode == rules.Partial,
		})
	}
	push.Export(s.pushLists(), c)
	return c
}

func (s *stack) pushLists() grouping.Lists {
	if s.member != nil {
		return s.member.pushes.Lists()
	}
	return s.pushFile
}

// mirrorGroups gives a standby the rule groups, pushed groups and alerting records of its primary.
func (s *stack) mirrorGroups(ctx context.Context, c *catalog.Catalog, prune bool) error {
	return errors.Join(s.ruling.Load().MirrorGroups(ctx, ruleSources(c.RuleGroups), prune), push.Mirror(ctx, s.pushLists(), c, prune),
		s.alertingState().Mirror(ctx, c.Alerting, prune))
}

func ruleSources(all []catalog.RuleGroup) []ledger.Source {
	sources := make([]ledger.Source, len(all))
	for i, g := range all {
		sources[i] = ruleSource(g)
	}
	return sources
}

func ruleSource(g catalog.RuleGroup) ledger.Source {
	return ledger.Source{Owner: g.Owner, Namespace: g.Namespace, Name: g.Name, YAML: g.Definition, Mode: rules.ModeOf(g.Global, g.PartialResponse)}
}

// serveCatalogImports adds the route that imports catalogs, and restores that of the snapshot on which the node was started.
func (s *stack) serveCatalogImports(c *scope, gateway *push.Gateway) error {
	importer := bulk.NewCatalogImporter(bulk.CatalogOptions{
		Cluster: s.catalogs, Intake: s.intake, Appender: s.appender, Metadata: s.engine.Metadata,
		AddRuleGroup: s.addRuleGroup, AddPushedGroups: gateway.Import, Logger: s.logger,
		AddAlerting: func(ctx context.Context, records map[string][]byte) (catalog.AlertingOutcome, error) {
			r, err := s.alertingState().Import(ctx, records)
			return catalog.AlertingOutcome{Skipped: r.Skipped, Rejected: r.Refused, Reason: r.Err}, err
		},
		MayChangeRules: func(ctx context.Context) bool { return access.Has(ctx, access.Rules) },
	})
	s.routes = append(s.routes, route{"POST " + catalog.Path, s.writes.Guard(importer)})
	return s.restoreSnapshot(c, importer)
}

func (s *stack) addRuleGroup(ctx context.Context, g catalog.RuleGroup, at int64) (catalog.Outcome, error) {
	if s.isSecondary() { // It gets its groups from the primary.
		return catalog.Outcome{Skipped: true}, nil
	}
	added, err := s.ruling.Load().RestoreGroup(ctx, ruleSource(g), at)
	if invalid, ok := errors.AsType[*ruler.InvalidError](err); ok {
		return catalog.Outcome{Rejected: invalid}, nil
	}
	return catalog.Outcome{Skipped: !added}, err
}
