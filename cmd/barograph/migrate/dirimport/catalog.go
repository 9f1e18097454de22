package dirimport

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/catalog"
)

// readSnapshot reads the description, the coverage and the catalog of a store that is a snapshot.
func (im *importer) readSnapshot(s *store) {
	snapshot, err := catalog.ReadSnapshot(vfs.Default, s.path)
	if err != nil {
		s.lost(fmt.Errorf("the description of the snapshot, so its shards were not checked: %w", err))
	} else if snapshot != nil {
		im.snapshots, s.replica = append(im.snapshots, snapshot), snapshot
		if snapshot.CatchingUp {
			im.warn("node %q was still catching up when %s was taken, so some samples may be missing; "+
				"import the snapshots of other replicas too", snapshot.NodeName, s.path)
		}
	}

	lacks, err := catalog.ReadSnapshotCoverage(vfs.Default, s.path)
	if err != nil {
		s.lost(fmt.Errorf("the coverage of the snapshot, so samples may be missing: %w", err))
	} else if lacks != nil {
		s.lacks.Cluster, s.lacks.Replica = s.lacks.Cluster.Merge(lacks.Cluster), s.lacks.Replica.Merge(lacks.Replica)
	} else if s.expectsSnapshotFiles() {
		im.reportMissing(fmt.Sprintf("the file %s of the snapshot %s, which says whether its node lacked samples", catalog.CoverageFile, s.path))
	}

	if im.SamplesOnly {
		return
	}
	cat, err := catalog.ReadSnapshotCatalog(vfs.Default, s.path)
	if err != nil {
		s.lost(fmt.Errorf("its rule groups, pushed groups and metadata: %w", err))
	} else if cat != nil {
		im.catalogs = append(im.catalogs, cat)
	} else if s.expectsSnapshotFiles() && im.sendsCatalogs() {
		im.reportMissing(fmt.Sprintf("the rule groups and pushed groups of the snapshot %s, whose file %s is missing", s.path, catalog.FileName))
	} else {
		im.warn("%s has no catalog, so its rule groups, pushed groups and metadata are not imported; only a snapshot has one", s.path)
	}
}

// warnOfMissingShards names the shards that none of the snapshots and data directories has. That is not an error, because
// those of a cluster may be imported one by one.
func (im *importer) warnOfMissingShards() {
	var replicas []*catalog.Snapshot
	for _, s := range im.stores {
		replicas = append(replicas, s.replica)
	}
	given := "snapshots"
	if len(im.snapshots) < len(im.stores) {
		given = "directories"
	}
	for _, m := range catalog.MissingShards(replicas...) {
		im.warn("the given %[1]s lack %[2]s; import the %[1]s of the other nodes too", given, m)
	}
}

// sendsCatalogs reports whether the import is a whole and unchanged copy, to which the groups of snapshots belong.
func (o *Options) sendsCatalogs() bool { return !o.SamplesOnly && o.Span == nil && !o.relabels() }

// sendCatalogs adds the rule groups, pushed groups and metadata that the server lacks. Where snapshots differ, the
// newest one wins.
func (im *importer) sendCatalogs(ctx context.Context) error {
	if len(im.catalogs) == 0 {
		return nil
	}
	if !im.sendsCatalogs() {
		fmt.Fprintln(im.Out, "The rule groups, pushed groups and metadata of snapshots are left out with --start, --end, --label and --drop-label.")
		return nil
	}
	slices.SortStableFunc(im.catalogs, func(a, b *catalog.Catalog) int { return cmp.Compare(b.Time, a.Time) })
	var sum catalog.Added
	rejected, mostRejected := map[catalog.Rejection]bool{}, 0 // The snapshots of one cluster have the same groups.
	for _, cat := range im.catalogs {
		cat.Snapshots = im.snapshots
		added, err := catalog.Send(ctx, im.Server.Client, im.Server.URL, cat)
		if err != nil {
			return err
		}
		sum.Merge(added)
		mostRejected = max(mostRejected, added.Rejected())
		for _, r := range added.Rejections {
			if !rejected[r] && len(rejected) < maxListed {
				rejected[r] = true
				im.losses.add("%s", r)
			}
		}
	}
	if more := mostRejected - len(rejected); more > 0 {
		im.losses.add("at least %d more groups or metadata entries that the server rejected", more)
	}
	if sum.RuleGroups != (catalog.Counts{}) || sum.PushedGroups != (catalog.Counts{}) {
		fmt.Fprintf(im.Out, "added %s\n", groups(sum.RuleGroups.Added, sum.PushedGroups.Added))
	}
	if n := sum.Alerting.Added; n > 0 {
		fmt.Fprintf(im.Out, "added %s of silences, alerts and sent notifications\n", counted(n, "record"))
	}
	return nil
}

func groups(rules, pushed int) string {
	return counted(rules, "rule group") + " and " + counted(pushed, "pushed group")
}
