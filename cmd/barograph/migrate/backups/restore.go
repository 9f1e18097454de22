package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/coverage"
)

// RestoreOptions configure Restore.
type RestoreOptions struct {
	Source Source
	// Selection is the part of the backup to restore.
	Selection restore.Selection
	// DryRun prints the plan, and sends nothing.
	DryRun bool
}

// restorer is one run of Restore.
type restorer struct {
	cli.Streams
	opts RestoreOptions

	client *apiclient.Client
	chunks *bulk.Client
	// target is what the server has said about itself.
	target bulk.Target

	// missing has the reasons why the restore is incomplete. None of them stops it.
	missing []error
}

// Restore sends a backup to a running cluster. It restores all that it can, and then fails if anything is missing.
func Restore(ctx context.Context, s cli.Streams, target *cli.Target, opts RestoreOptions) error {
	asOf, err := opts.Source.asOfTime()
	if err != nil {
		return err
	}
	store, err := opts.Source.open(ctx, s)
	if err != nil {
		return err
	}
	defer store.Close()

	// The target's ID tells its own backups from those of other clusters, and its retention decides which days are read.
	client, err := target.Client()
	if err != nil {
		return err
	}
	defer client.HTTP.CloseIdleConnections()
	address := redact.Text(client.URL.String())
	r := &restorer{Streams: s, opts: opts, client: client, chunks: bulk.NewClient(client.URL, client.HTTP)}
	if r.target, err = r.chunks.Describe(ctx); err != nil {
		return fmt.Errorf("the target %s: %w", address, err)
	}

	cluster, err := r.chooseCluster(store, asOf)
	if err != nil {
		return err
	}
	backup, err := openBackup(ctx, cluster, asOf)
	if err != nil {
		return err
	}
	plan, err := backup.Plan(ctx, opts.Selection, r.target.Oldest)
	if err != nil {
		return err
	}

	fmt.Fprintf(s.Out, "Backup:   %s, %s\nTarget:   %s\n", clusterText(cluster), backupTime(backup.Manifest.Time), address)
	printPlan(s.Out, backup, plan, opts.Selection)
	if len(plan.Deletions) > 0 {
		fmt.Fprintln(s.Out, "These deletions precede the backup. Their samples are left out, unless they were written again:")
		printDeletions(s.Out, plan.Deletions, MaxListed, store.clusterFlag(cluster))
	}
	r.reportKnownMissing(backup, plan)
	if opts.DryRun {
		fmt.Fprintln(s.Out, "This was a dry run, so nothing was sent.")
		return r.incomplete("would be")
	}

	// The rule groups come last, so that they are not evaluated over samples that have yet to arrive.
	err = r.sendSamples(ctx, plan, r.expectsExpired(backup.Manifest))
	if err == nil {
		err = r.sendCatalog(ctx, plan)
	}
	if err != nil {
		return fmt.Errorf("%w\nThe restore is not finished. It is safe to run the command again", err)
	}
	return r.incomplete("is")
}

// chooseCluster returns the one cluster whose backup is restored. It fails rather than guess between clusters.
func (r *restorer) chooseCluster(store *openBucket, asOf pointInTime) (*restore.Cluster, error) {
	source, target := &r.opts.Source, r.target.ClusterID
	ambiguous := func(reason string) error {
		return fmt.Errorf("%s; choose one with --cluster=ID:\n%s", reason, clusterTable(store.clusters, target))
	}

	clusters, err := store.choose(source.cluster, target)
	if err != nil {
		return nil, err
	}

	// An undo may well mean the target's own backups, so with --as-of, each cluster that has a backup from before that time counts.
	if source.cluster == "" && source.asOf != "" {
		early := slices.DeleteFunc(slices.Clone(store.clusters), func(c *restore.Cluster) bool { return c.Entries.At(asOf.last()) < 0 })
		if len(early) > 0 {
			clusters = early
		}
	}
	if len(clusters) > 1 {
		return nil, ambiguous(store.location + " has backups of several clusters")
	}
	chosen := clusters[0]
	if source.cluster != "" || source.asOf != "" {
		return chosen, nil
	}

	// Without these flags, the user means the cluster that the target replaces, unless the bucket suggests otherwise.
	if len(store.clusters) > 1 {
		hasTakenOver := func(own *restore.Cluster) bool { return own.ID == target && own.Succeeds(chosen) }
		isOtherSite := func(own *restore.Cluster) bool {
			return own.ID == target && (slices.Contains(own.Followed, chosen.ID) || slices.Contains(chosen.Followed, target))
		}
		switch {
		case chosen.Drill:
			return nil, ambiguous("the other cluster's backups are those of a drill")
		case slices.ContainsFunc(store.clusters, hasTakenOver):
			return nil, ambiguous("the target has taken over from another cluster, and has newer backups of its own")
		case slices.ContainsFunc(store.clusters, isOtherSite):
			return nil, ambiguous("the target and its other site have both written backups")
		}
		fmt.Fprintf(r.Out, "Ignoring the target's own backups. To restore those instead, add --cluster=%s.\n", cli.Escape(target))
	}

	// A new cluster creates a location that is mistyped or not mounted, and backs itself up there.
	if chosen.ID == target {
		return nil, fmt.Errorf("%s has only the target's own backups, which begin at %s. If you meant to restore another cluster, keep its backups, "+
			"and check that this location is correct and mounted. To restore these, add --cluster=%s",
			store.location, backupTime(chosen.Entries[0].Time), cli.Escape(target))
	}
	return chosen, nil
}

// reportKnownMissing warns of all that is known to be missing before anything is sent.
func (r *restorer) reportKnownMissing(backup *restore.Backup, plan *restore.Plan) {
	printRetention(r.Err, plan, r.target)
	if plan.Shortened(time.Now()) {
		r.missing = append(r.missing, retentionError(backup))
	}

	if !printIncomplete(r.Err, backup.Manifest) {
		r.missing = append(r.missing, errors.New("the cluster never completed a backup"))
	}

	lost := backup.Manifest.Coverage.Filter(func(m coverage.Missing) bool { return m.Overlaps(r.opts.Selection.Span) })
	if !lost.Complete() {
		printRecordedLosses(r.Err, lost)
		r.missing = append(r.missing, errors.New("the cluster itself lacked samples when it wrote the backup"))
	}

	printLosses(r.Err, backup.Losses)
	if len(backup.Losses) > 0 {
		r.missing = append(r.missing, errors.New("a manifest, the catalog or one of its deletions cannot be read"))
	}
}

// expectsExpired reports whether the source would not have kept what the target's retention rules drop.
func (r *restorer) expectsExpired(m *archive.Manifest) bool {
	rules := r.target.Rules
	return len(rules) > 0 && m.Retention > 0 && !rules.Shorten(m.RetentionRules, time.Duration(m.Retention)*time.Millisecond)
}

// sendSamples restores the samples. It returns an error only if it could not continue.
func (r *restorer) sendSamples(ctx context.Context, plan *restore.Plan, expectsExpired bool) error {
	defer cli.LimitMemory(cli.MemoryLimit)()
	sender := r.chunks.NewSender(ctx, bulk.SenderOptions{Retrying: cli.WarnOfRetries(r.Err)})
	defer sender.Close()
	var sorter dirimport.Sorter
	defer func() { _ = sorter.Close() }() // Its file has been deleted already.
	plan.JoinWith(&sorter, r.target.OldestRaw)

	progress := cli.NewProgress(plan.Read.Samples, func(n int64) string { return cli.Counted(n, "sample") })
	endBar := progress.Show(r.Err)
	losses, err := plan.Run(ctx, sender, progress.Add)
	endBar()

	// What has been sent stays stored, so it is reported after a failure too.
	printLosses(r.Err, losses)
	if len(losses) > 0 {
		r.missing = append(r.missing, fmt.Errorf("%s could not be read", cli.Counted(len(losses), "object")))
	}
	result := sender.Result()
	r.reportRejections(result, expectsExpired)
	if err == nil {
		if err := r.chunks.CheckSizeLimit(ctx); err != nil {
			r.missing = append(r.missing, err)
		}
	}
	fmt.Fprintf(r.Out, "Restored %s in %s.\n", cli.Counted(result.Stored(), "sample"), progress.Elapsed())

	foundNothing := result.Samples == 0 && len(result.Rejected) == 0 && len(losses) == 0
	if err == nil && foundNothing && len(r.opts.Selection.Selectors) > 0 {
		r.missing = append(r.missing, errors.New("--match selects no samples of this backup; check the selector, or add --as-of if the series were deleted"))
	}
	return err
}

// reportRejections warns of the samples that the target has rejected or left out.
func (r *restorer) reportRejections(result bulk.Result, expectsExpired bool) {
	rejected := false
	for _, rejection := range result.Rejected {
		samples, example := cli.Counted(rejection.Samples, "sample"), cli.Escape(rejection.First)
		if rejection.ID == ingest.Expired.ID() {
			fmt.Fprintf(r.Out, "Skipped %s that the target's retention rules do not keep, for example %s\n", samples, example)
			if !expectsExpired {
				r.missing = append(r.missing, errors.New("the target's retention rules drop samples that the source may have kept; "+
					"to restore them, lengthen these rules, and run this command again"))
			}
			continue
		}
		fmt.Fprintf(r.Err, "warning: the target rejected %s: %s: %s: %s\n", samples, cli.Escape(rejection.ID), cli.Escape(rejection.Message), example)

		// The oldest samples may expire during a restore, which loses nothing that the target would have kept.
		rejected = rejected || rejection.ID != ingest.TooOld.ID()
	}
	if rejected {
		r.missing = append(r.missing, errors.New("the target rejected some samples"))
	}

	for _, reason := range dirimport.DescribeLeftOut(result) {
		r.missing = append(r.missing, errors.New("the target has left out "+reason))
	}
}

// sendCatalog restores metadata and groups.
func (r *restorer) sendCatalog(ctx context.Context, plan *restore.Plan) error {
	added, err := catalog.Send(ctx, r.client.HTTP, r.client.URL, plan.Catalog)
	if err != nil {
		return err
	}

	if added.RuleGroups.Added+added.PushedGroups.Added+added.Metadata.Added > 0 {
		fmt.Fprintf(r.Out, "Added %s, %s and %s.\n", cli.Counted(added.RuleGroups.Added, "rule group"), cli.Counted(added.PushedGroups.Added, "pushed group"),
			cli.Counted(added.Metadata.Added, "metadata record"))
	}
	if n := added.Alerting.Added; n > 0 {
		fmt.Fprintf(r.Out, "Added %s of silences, alerts and sent notifications.\n", cli.Counted(n, "record"))
	}
	if n := added.RuleGroups.Skipped + added.PushedGroups.Skipped; n > 0 {
		fmt.Fprintf(r.Out, "Skipped %s that the target already has, or that had expired.\n", cli.Counted(n, "group"))
	}

	for _, rejection := range added.Rejections {
		fmt.Fprintf(r.Err, "warning: the target rejected the %s\n", cli.Escape(rejection.String()))
	}
	if n := added.Rejected(); n > 0 {
		r.missing = append(r.missing, fmt.Errorf("the target rejected %d of the groups and metadata records", n))
	}
	return nil
}

// incomplete returns an error with the reasons why something is missing, or nil if there are none.
func (r *restorer) incomplete(verb string) error {
	if len(r.missing) == 0 {
		return nil
	}
	return fmt.Errorf("the restore %s incomplete: %w", verb, errors.Join(r.missing...))
}

func printPlan(w io.Writer, b *restore.Backup, p *restore.Plan, s restore.Selection) {
	if p.Read.Samples == 0 {
		fmt.Fprintln(w, "Samples:  none")
	} else {
		fmt.Fprintf(w, "Samples:  %s; reading %s\n", spanText(p.Read.Span), cli.SizeText(p.Read.Bytes))
	}
	for _, matchers := range s.Selectors {
		fmt.Fprintf(w, "Series:   %s\n", cli.Escape(selectorText(matchers)))
	}
	groups := cli.Counted(len(b.Catalog.RuleGroups), "rule group") + " and " + cli.Counted(len(b.Catalog.PushedGroups), "pushed group")
	if len(b.Catalog.RuleGroups)+len(b.Catalog.PushedGroups) == 0 {
		groups = "none"
	} else if !s.Groups() {
		groups = "none; leaving out " + groups
	}
	fmt.Fprintf(w, "Groups:   %s\n", groups)
	if n := len(p.Catalog.Alerting); n > 0 {
		fmt.Fprintf(w, "Alerting: %s of silences, alerts and sent notifications\n", cli.Counted(n, "record"))
	}
}

// printRetention says what the target's retention does to the samples.
func printRetention(w io.Writer, p *restore.Plan, t bulk.Target) {
	if p.Dropped.Samples > 0 {
		fmt.Fprintf(w, "warning: the target's retention (%s) drops about %s %s. "+
			"To restore that time range too, raise --storage.retention on the target, and run this command again.\n",
			cli.Escape(t.Retention), cli.Counted(p.Dropped.Samples, "sample"), spanText(p.Dropped.Span))
	}
	for _, r := range t.Rules {
		if p.Read.Samples > 0 && p.Read.Span.Mint < time.Now().Add(-r.Keep()).UnixMilli() {
			fmt.Fprintf(w, "note: a retention rule of the target keeps %s for %s; older samples are skipped.\n", cli.Escape(r.Selector()), model.Duration(r.Keep()))
		}
	}
	if p.Read.Samples > 0 && p.Read.Span.Mint < t.OldestRaw {
		fmt.Fprintf(w, "note: the target's retention (%s) keeps the samples before %s only in downsampled form.\n", cli.Escape(t.Retention), secondText(t.OldestRaw))
	}
}

// retentionError says why the samples that the target drops count as missing.
func retentionError(b *restore.Backup) error {
	keeps := "would still keep"
	if b.Manifest.Retention == 0 {
		keeps = "may still keep (the backup does not record its retention)"
	}
	return fmt.Errorf("the target's retention drops samples that the source %s", keeps)
}
