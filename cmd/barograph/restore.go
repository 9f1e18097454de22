package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/model"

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

// restorer is the command restore.
type restorer struct {
	// expectsExpired is set if the source would not have kept what the target's retention rules drop.
	expectsExpired bool

	source      backupSource
	target      cli.Target
	start, end  string
	match       []string
	samplesOnly bool
	dryRun      bool

	// The connection to the target.
	client *apiclient.Client
	bulk   *bulk.Client
	// oldestRaw is the time before which it downsamples.
	oldestRaw int64
}

func restoreCommand(app *kingpin.Application) command {
	clause := app.Command("restore", "Restore a backup into a running node or cluster. A restore deletes no series, and is safe to repeat.")
	c := &restorer{}
	c.source.register(clause, "It is required to restore the target's own backups without --as-of, if the target has "+
		"taken over from the other cluster, if the other backups are those of a drill, "+
		"and with --as-of if several clusters have a backup from before that time.")
	c.target.Register(clause)
	c.source.registerAsOf(clause)
	clause.Flag("start", "Restore only the samples from this time on.").PlaceHolder("TIME").StringVar(&c.start)
	clause.Flag("end", "Restore only the samples up to this time.").PlaceHolder("TIME").StringVar(&c.end)
	clause.Flag("match", "Restore only the series that match this selector. Can be repeated.").PlaceHolder("SELECTOR").StringsVar(&c.match)
	clause.Flag("samples-only", "Leave out rule groups, silences and pushed groups, so that a drill sends no alerts. --start, --end and --match imply it.").
		BoolVar(&c.samplesOnly)
	clause.Flag("dry-run", "Print what would be restored, and send nothing.").BoolVar(&c.dryRun)
	return command{clause: clause, run: cli.Interruptible(c.run, "interrupted; some samples may be restored already, and it is safe to run the command again")}
}

// selection parses the flags that select a part of the backup.
func (c *restorer) selection() (s restore.Selection, err error) {
	s.SamplesOnly = c.samplesOnly
	if s.Span.Mint, err = cli.ParseMillis("start", c.start, math.MinInt64); err != nil {
		return s, err
	}
	if s.Span.Maxt, err = cli.ParseMillis("end", c.end, math.MaxInt64); err != nil {
		return s, err
	}
	if s.Span.Maxt < s.Span.Mint {
		return s, errors.New("--end is before --start")
	}
	s.Selectors, err = cli.ParseSelectors(c.match)
	return s, err
}

// connect asks the target what it accepts.
func (c *restorer) connect(ctx context.Context) (t bulk.Target, err error) {
	if c.client, err = c.target.Client(); err != nil {
		return t, err
	}
	c.bulk = bulk.NewClient(c.client.URL, c.client.HTTP)
	if t, err = c.bulk.Describe(ctx); err != nil {
		return t, fmt.Errorf("the target %s: %w", redact.Text(c.client.URL.String()), err)
	}
	c.oldestRaw = t.OldestRaw
	return t, nil
}

// cluster returns the one cluster whose backup is restored.
func (c *restorer) cluster(s cli.Streams, store *backups, target string, asOf pointInTime) (*restore.Cluster, error) {
	clusters, err := store.choose(c.source.cluster, target)
	if err != nil {
		return nil, err
	}
	if c.source.cluster == "" && c.source.asOf != "" { // An undo may well mean the target's own backups.
		if early := slices.DeleteFunc(slices.Clone(store.clusters), func(c *restore.Cluster) bool { return c.Entries.At(asOf.last()) < 0 }); len(early) > 0 {
			clusters = early
		}
	}
	if len(clusters) > 1 {
		return nil, fmt.Errorf("%s has backups of several clusters; choose one with --cluster=ID:\n%s", store.location, clusterTable(store.clusters, target))
	}
	if c.source.cluster == "" && c.source.asOf == "" && len(store.clusters) > 1 {
		if clusters[0].Drill {
			return nil, fmt.Errorf("the other cluster's backups are those of a drill; choose one with --cluster=ID:\n%s", clusterTable(store.clusters, target))
		}
		if slices.ContainsFunc(store.clusters, func(own *restore.Cluster) bool { return own.ID == target && own.Succeeds(clusters[0]) }) {
			return nil, fmt.Errorf("the target has taken over from another cluster, and has newer backups of its own; choose one with --cluster=ID:\n%s",
				clusterTable(store.clusters, target))
		}
		isOtherSite := func(own *restore.Cluster) bool {
			return own.ID == target && (slices.Contains(own.Followed, clusters[0].ID) || slices.Contains(clusters[0].Followed, target))
		}
		if slices.ContainsFunc(store.clusters, isOtherSite) {
			return nil, fmt.Errorf("the target and its other site have both written backups; choose one with --cluster=ID:\n%s", clusterTable(store.clusters, target))
		}
		fmt.Fprintf(s.Out, "Ignoring the target's own backups. To restore those instead, add --cluster=%s.\n", cli.Escape(target))
	}

	// A new cluster creates a location that is mistyped or not mounted, and backs itself up there.
	if c.source.cluster == "" && c.source.asOf == "" && clusters[0].ID == target {
		return nil, fmt.Errorf("%s has only the target's own backups, which begin at %s. If you meant to restore another cluster, keep its backups, "+
			"and check that this location is correct and mounted. To restore these, add --cluster=%s",
			store.location, backupTime(clusters[0].Entries[0].Time), cli.Escape(target))
	}
	return clusters[0], nil
}

func (c *restorer) run(ctx context.Context, s cli.Streams) error {
	defer c.target.RemindOfOtherSite(s)
	selection, err := c.selection()
	if err != nil {
		return err
	}
	asOf, err := c.source.asOfTime()
	if err != nil {
		return err
	}
	store, err := c.source.open(ctx, s)
	if err != nil {
		return err
	}
	defer store.Close()
	target, err := c.connect(ctx)
	if c.client != nil {
		defer c.client.HTTP.CloseIdleConnections()
	}
	if err != nil {
		return err
	}
	cluster, err := c.cluster(s, store, target.ClusterID, asOf)
	if err != nil {
		return err
	}
	backup, err := openBackup(ctx, cluster, asOf)
	if err != nil {
		return err
	}
	plan, err := backup.Plan(ctx, selection, target.Oldest)
	if err != nil {
		return err
	}

	var missing []error // why the restore is incomplete
	fmt.Fprintf(s.Out, "Backup:   %s, %s\nTarget:   %s\n", clusterText(cluster), backupTime(backup.Manifest.Time), redact.Text(c.client.URL.String()))
	printPlan(s.Out, backup, plan, selection)
	if len(plan.Deletions) > 0 {
		fmt.Fprintln(s.Out, "These deletions precede the backup. Their samples are left out, unless they were written again:")
		printDeletions(s.Out, plan.Deletions, maxListed, store.clusterFlag(cluster))
	}
	if printRetention(s.Err, plan, target); plan.Shortened(time.Now()) {
		missing = append(missing, retentionError(backup))
	}
	c.expectsExpired = len(target.Rules) > 0 && backup.Manifest.Retention > 0 &&
		!target.Rules.Shorten(backup.Manifest.RetentionRules, time.Duration(backup.Manifest.Retention)*time.Millisecond)
	if !printIncomplete(s.Err, backup.Manifest) {
		missing = append(missing, errors.New("the cluster never completed a backup"))
	}
	lost := backup.Manifest.Coverage.Filter(func(m coverage.Missing) bool { return m.Overlaps(selection.Span) })
	if !lost.Complete() {
		printRecordedLosses(s.Err, lost)
		missing = append(missing, errors.New("the cluster itself lacked samples when it wrote the backup"))
	}
	if printLosses(s.Err, backup.Losses); len(backup.Losses) > 0 {
		missing = append(missing, errors.New("a manifest, the catalog or one of its deletions cannot be read"))
	}
	if c.dryRun {
		fmt.Fprintln(s.Out, "This was a dry run, so nothing was sent.")
		return incomplete("would be", missing)
	}
	for _, step := range []func(context.Context, cli.Streams, *restore.Plan) ([]error, error){c.sendSamples, c.sendCatalog} {
		more, err := step(ctx, s, plan)
		if err != nil {
			return fmt.Errorf("%w\nThe restore is not finished. It is safe to run the command again", err)
		}
		missing = append(missing, more...)
	}
	return incomplete("is", missing)
}

// incomplete returns an error with the reasons, or nil if there are none.
func incomplete(verb string, reasons []error) error {
	if len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("the restore %s incomplete: %w", verb, errors.Join(reasons...))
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

// sendSamples restores the samples. It returns the reasons why some are missing, and an error if it could not continue.
func (c *restorer) sendSamples(ctx context.Context, s cli.Streams, plan *restore.Plan) (missing []error, _ error) {
	defer cli.LimitMemory(cli.MemoryLimit)()
	sender := c.bulk.NewSender(ctx, bulk.SenderOptions{Retrying: cli.WarnOfRetries(s.Err)})
	defer sender.Close()
	var sorter dirimport.Sorter
	defer func() { _ = sorter.Close() }() // Its file has been deleted already.
	plan.JoinWith(&sorter, c.oldestRaw)

	p := cli.NewProgress(plan.Read.Samples, func(n int64) string { return cli.Counted(n, "sample") })
	endBar := p.Show(s.Err)
	losses, err := plan.Run(ctx, sender, p.Add)
	endBar()
	if printLosses(s.Err, losses); len(losses) > 0 {
		missing = append(missing, fmt.Errorf("%s could not be read", cli.Counted(len(losses), "object")))
	}
	result := sender.Result()
	rejected := false
	for _, r := range result.Rejected {
		if r.ID == ingest.Expired.ID() {
			fmt.Fprintf(s.Out, "Skipped %s that the target's retention rules do not keep, for example %s\n", cli.Counted(r.Samples, "sample"), cli.Escape(r.First))
			if !c.expectsExpired {
				missing = append(missing, errors.New("the target's retention rules drop samples that the source may have kept; "+
					"to restore them, lengthen these rules, and run this command again"))
			}
			continue
		}
		fmt.Fprintf(s.Err, "warning: the target rejected %s: %s: %s: %s\n", cli.Counted(r.Samples, "sample"), cli.Escape(r.ID), cli.Escape(r.Message), cli.Escape(r.First))
		// The oldest samples may expire during a restore, which loses nothing that the target would have kept.
		rejected = rejected || r.ID != ingest.TooOld.ID()
	}
	if rejected {
		missing = append(missing, errors.New("the target rejected some samples"))
	}
	for _, reason := range dirimport.DescribeLeftOut(result) {
		missing = append(missing, errors.New("the target has left out "+reason))
	}
	if err == nil {
		if err := c.bulk.CheckSizeLimit(ctx); err != nil {
			missing = append(missing, err)
		}
	}
	fmt.Fprintf(s.Out, "Restored %s in %s.\n", cli.Counted(result.Stored(), "sample"), p.Elapsed())
	if err == nil && len(c.match) > 0 && result.Samples == 0 && len(result.Rejected) == 0 && len(losses) == 0 {
		missing = append(missing, errors.New("--match selects no samples of this backup; check the selector, or add --as-of if the series were deleted"))
	}
	return missing, err
}

// sendCatalog restores metadata and groups. Its results are like those of sendSamples.
func (c *restorer) sendCatalog(ctx context.Context, s cli.Streams, plan *restore.Plan) (missing []error, _ error) {
	added, err := catalog.Send(ctx, c.client.HTTP, c.client.URL, plan.Catalog)
	if err != nil {
		return nil, err
	}
	if added.RuleGroups.Added+added.PushedGroups.Added+added.Metadata.Added > 0 {
		fmt.Fprintf(s.Out, "Added %s, %s and %s.\n", cli.Counted(added.RuleGroups.Added, "rule group"), cli.Counted(added.PushedGroups.Added, "pushed group"),
			cli.Counted(added.Metadata.Added, "metadata record"))
	}
	if n := added.Alerting.Added; n > 0 {
		fmt.Fprintf(s.Out, "Added %s of silences, alerts and sent notifications.\n", cli.Counted(n, "record"))
	}
	if n := added.RuleGroups.Skipped + added.PushedGroups.Skipped; n > 0 {
		fmt.Fprintf(s.Out, "Skipped %s that the target already has, or that had expired.\n", cli.Counted(n, "group"))
	}
	for _, r := range added.Rejections {
		fmt.Fprintf(s.Err, "warning: the target rejected the %s\n", cli.Escape(r.String()))
	}
	if n := added.Rejected(); n > 0 {
		missing = append(missing, fmt.Errorf("the target rejected %d of the groups and metadata records", n))
	}
	return missing, nil
}
