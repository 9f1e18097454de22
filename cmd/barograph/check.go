package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/expiry"
)

func checkCommands(app *kingpin.Application) []command {
	group := app.Command("check", "Validate configuration files, rule files and dashboards.")
	return []command{checkConfigCommand(group), checkAlertmanagerCommand(group), checkRulesCommand(group), checkDashboardsCommand(group)}
}

func checkConfigCommand(group *kingpin.CmdClause) command {
	clause := group.Command("config", "Validate configuration files, and list the keys that have no effect.")
	c := &configCheck{features: cli.FeatureFlag(clause)}
	c.selectors.register(clause)
	clause.GetFlag("url").Help("Also say what an upgrade of this node needs, preview the retention and its rules on its cluster, and list the selectors of rules that match no series there.")
	clause.Flag("storage.retention", "The flag with which the nodes are started, which limits barograph.retention.rules.").PlaceHolder("TIME").SetValue(&c.flags.Storage.Retention)
	c.web = clause.Flag("web.config.file", "Also validate this web configuration file and its certificates, and check that it can be combined with the others.").PlaceHolder("FILE").String()
	c.own = clause.Flag("config.barograph-file", "Take the barograph section from this file.").PlaceHolder("FILE").String()
	files := clause.Arg("file", "Configuration files to check. Use - for standard input.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) error { return c.files(s, *files) }}
}

// configCheck has the flags of check config.
type configCheck struct {
	features  *[]string
	web, own  *string
	flags     config.Flags
	selectors selectorCheck
}

// files prints one line for each problem, and fails if there is any.
func (c *configCheck) files(s cli.Streams, paths []string) error {
	var failed error
	for _, path := range paths {
		if err := c.file(s, path); err != nil {
			cli.PrintErrors(s, err)
			failed = cli.ErrSilent
		}
	}
	return failed
}

// file checks a file as a node does. Like promtool it also checks the files that it names, which may still
// change.
func (c *configCheck) file(s cli.Streams, path string) (err error) {
	switch path {
	case "":
		return errors.New("barograph: the name of the configuration file is empty")
	case cli.Stdin:
		path = "-" // File names in it are relative to the current directory.
	}
	defer yamlfile.Recover(path, &err)

	f, err := config.CheckFile(path, *c.own, *c.features)
	if unread := (*fs.PathError)(nil); errors.As(err, &unread) && unread.Path == path {
		return fmt.Errorf("%s: %w", path, unread.Err) // without the flag of serve, which the error names
	} else if err != nil {
		return err
	}
	if err := f.CheckWebConfig(*c.web); err != nil {
		return err
	}
	warnings, err := f.CheckNamed()
	if err != nil {
		return yamlfile.In(path, err)
	}
	if err := c.retention(s, path, f); err != nil {
		return err
	}
	if dir := f.DashboardFolder(); dir != "" { // It may be mounted only where the node runs.
		if _, err := os.ReadDir(dir); err != nil {
			warnings = append(warnings, "barograph.ui.dashboards: "+err.Error())
		}
	}
	fmt.Fprintf(s.Out, "%s: the configuration is valid\n", path)
	for _, w := range append(warnings, problems.MuteWarnings(f)...) {
		fmt.Fprintf(s.Out, "%s: warning: %s\n", path, cli.Escape(w))
	}
	for _, key := range f.Unused() {
		fmt.Fprintf(s.Out, "%s: note: %s is accepted, but has no effect in this version\n", path, key)
	}
	if err := c.access(s, path, f); err != nil {
		return err
	}
	settings := f.RuleSettings()
	for _, file := range settings.Files {
		groups, err := cli.ParseRuleGroups(file.Path, file.Groups, settings.Rules)
		if err != nil {
			return err
		}
		uses := selectorsOf(groups)
		if err := c.selectors.run(s, file.Path, uses); err != nil {
			return err
		}
		for _, u := range uses {
			if rule := relabeling.DropsName(f.ReceiveRules(), u.Metric()); rule != relabeling.Kept && u.Metric() != "" {
				fmt.Fprintf(s.Out, "%s: warning: %s: rule %d of receive_relabel_configs drops %s, unless it is scraped\n", file.Path, cli.Escape(u.Where), rule+1, cli.Escape(u.Metric()))
			}
		}
	}
	return nil
}

// retention checks the general retention, which the nodes may get from a flag, and the retention rules, and previews both.
func (c *configCheck) retention(s cli.Streams, path string, f *config.File) error {
	settings := c.flags.RetentionSettings(f)
	if size := settings.Size.Winner; settings.SizeLacksUnit {
		fmt.Fprintf(s.Out, "%s: warning: %s is %d without a unit, such as GB, so a node does not apply it\n", path, size.Name, int64(size.Value.Bytes))
	}

	longest, given := settings.WithDefaults().Longest(), c.flags.Storage.Retention.Raw != 0
	if !c.selectors.asks {
		err := f.CheckRetentionRules(longest)
		if err != nil && !given {
			fmt.Fprintf(s.Err, "%s: note: if the nodes are started with --storage.retention, give it to this command too\n", path)
		} else if err == nil && len(f.RetentionRules()) > 0 {
			fmt.Fprintf(s.Out, "%s: note: add --url to see what the retention rules would delete\n", path)
		}
		return err
	}
	preview, err := previewRetention(&c.selectors.Target, f.RetentionRules())
	if err != nil {
		return err
	}
	inForce, err := retentionInForce(&c.selectors.Target)
	if err != nil {
		return err
	}
	if warning := shorterRetention(inForce, &settings); warning != "" {
		fmt.Fprintf(s.Out, "%s: warning: %s\n", path, warning)
	}

	if !given {
		longest = max(longest, time.Duration(preview.General))
	}
	if err = f.CheckRetentionRules(longest); err == nil {
		preview.General = model.Duration(retention.Longest(inForce.Times, &settings))
		printPreview(s.Out, path, preview)
	}
	return err
}

// previewRetention asks a node what retention rules would do to its cluster.
func previewRetention(t *cli.Target, rules expiry.Rules) (*retentionrules.Preview, error) {
	form := url.Values{}
	for _, r := range rules {
		form.Add("match[]", r.Selector())
		form.Add("keep[]", model.Duration(r.Keep()).String())
	}
	var p retentionrules.Preview
	if err := (&cli.API{Target: t, NoTimeout: true}).Do(context.Background(), http.MethodPost, retentionrules.PreviewPath, form, &p); err != nil {
		return nil, fmt.Errorf("preview the retention rules on %s: %w", t.Address(), err)
	}
	return &p, nil
}

func printPreview(w io.Writer, path string, p *retentionrules.Preview) {
	switch {
	case p.InForce && len(p.Rules) == 0:
		return
	case p.InForce:
		fmt.Fprintf(w, "%s: the retention rules are those in force:\n", path)
	case p.Shortens:
		fmt.Fprintf(w, "%s: warning: the retention rules delete samples sooner, %s after all nodes have them:\n", path, model.Duration(retentionrules.Delay))
	default:
		fmt.Fprintf(w, "%s: the retention rules delete nothing sooner, and take effect when all nodes have them:\n", path)
	}
	cli.PrintRetentionRules(w, p.Rules, p.General)

	for i, r := range p.Rules {
		if r.MatchesNothing() {
			fmt.Fprintf(w, "%s: warning: retention rule %d matches no series; check its selector, and note that stored series have no "+
				"external labels, and that the first rule that matches wins\n", path, i+1)
		}
	}
}

// retentionInForce asks a node for its general retention.
func retentionInForce(t *cli.Target) (config.RetentionConfirmation, error) {
	var inForce config.RetentionConfirmation
	var info struct{ StorageRetention string }
	if err := (&cli.API{Target: t}).Do(context.Background(), http.MethodGet, "status/runtimeinfo", nil, &info); err != nil {
		return inForce, fmt.Errorf("read the retention of %s: %w", t.Address(), err)
	}
	if err := inForce.Set(strings.ReplaceAll(info.StorageRetention, " or ", ",")); err != nil {
		return inForce, fmt.Errorf("read the retention of %s: %w", t.Address(), err)
	}
	return inForce, nil
}

// shorterRetention returns a warning if the settings keep less than a node does now, and "" otherwise.
func shorterRetention(inForce config.RetentionConfirmation, s *config.RetentionSettings) string {
	var changes []string
	if retention.Shortens(inForce.Times, s) {
		times := config.RetentionTimes{Raw: s.Time.Winner.Value, Tiers: s.Tiers.Winner.Value}
		changes = append(changes, fmt.Sprintf("the retention of %s is shorter than the %s in force, so older samples are deleted or downsampled %s after a restart",
			times, inForce.Times, model.Duration(retention.Delay)))
	}

	// A percentage can't be compared with bytes here, so a change from one to the other counts as smaller.
	size, old := s.Size.Winner.Value, inForce.Size
	larger := old != config.RetentionSize{} && size.Bytes >= old.Bytes && size.Percentage >= old.Percentage
	if size != (config.RetentionSize{}) && !larger && !s.SizeLacksUnit {
		changes = append(changes, fmt.Sprintf("the new retention size of %s deletes any data beyond it right after a restart, "+
			"unless it is so small that you have to confirm it", size))
	}
	return strings.Join(changes, "; ")
}

// access notes what a node needs in order to serve other machines, and to start in a cluster. The flags that decide this are
// only known with --url.
func (c *configCheck) access(s cli.Streams, path string, f *config.File) error {
	var flags map[string]string
	var found struct{ Problems []problems.Problem }
	if c.selectors.asks {
		client, ctx := &cli.API{Target: &c.selectors.Target}, context.Background()
		err := errors.Join(client.Do(ctx, http.MethodGet, "status/flags", nil, &flags), client.Do(ctx, http.MethodGet, "status/problems", nil, &found))
		if err != nil {
			return fmt.Errorf("read the status of %s: %w", client.Address(), err)
		}
	}

	hadUsers := slices.ContainsFunc(found.Problems, func(p problems.Problem) bool { return p.ID == "access-lost" || p.ID == "access-differs" })
	switch {
	case !f.LacksAccess():
	case hadUsers:
		fmt.Fprintf(s.Out, "%s: warning: %s or its cluster has had users, so with this file, it refuses all clients. Restore barograph.access, or %s\n",
			path, c.selectors.Address(), access.OpenOnPurpose)
	case !webconfig.ChecksClients(*c.web) && flags["web.open-access"] != "true":
		fmt.Fprintf(s.Err, "%s: note: without barograph.access, a node serves only its own machine. For other clients, add users, or set %s=true. "+
			"With Prometheus' command line, they may read, and write with --web.enable-remote-write-receiver\n", path, config.OpenAccessVariable)
	}

	cluster := config.ClusterFlags{
		Name: flags["cluster.name"], RPCAddress: flags["cluster.rpc-address"], GossipAddress: flags["cluster.gossip-address"],
		KeyFile: flags["cluster.key-file"], TLSCertFile: flags["cluster.tls-cert-file"], GossipKeyFile: flags["cluster.gossip-key-file"],
		TrustedNetwork: flags["cluster.trusted-network"] == "true",
	}
	if cluster.Exposed() {
		fmt.Fprintf(s.Out, "%s: warning: the cluster %q has no secret, so this release does not start with the flags of %s. "+
			"Set %s=true on every node before you upgrade it\n", path, cluster.Name, c.selectors.Address(), config.TrustedNetworkVariable)
	}
	return nil
}

func checkAlertmanagerCommand(group *kingpin.CmdClause) command {
	clause := group.Command("alertmanager", "Validate configuration files of the built-in Alertmanager, and their templates.")
	files := clause.Arg("file", "Files in the format of alertmanager.yml. Use - for standard input.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) (failed error) {
		for _, path := range *files {
			if path == cli.Stdin {
				path = "-"
			}
			c, err := alertmanager.Load(alertmanager.Options{File: path, ExternalURL: &url.URL{}})
			if err != nil {
				cli.PrintErrors(s, err)
				failed = cli.ErrSilent
				continue
			}
			routes, receivers, inhibitRules := c.Counts()
			fmt.Fprintf(s.Out, "%s: the configuration is valid, with %s, %s and %s\n", path,
				cli.Counted(routes, "route"), cli.Counted(receivers, "receiver"), cli.Counted(inhibitRules, "inhibition rule"))
			for _, w := range c.Warnings {
				fmt.Fprintf(s.Out, "%s: warning: %s\n", path, cli.Escape(w))
			}
		}
		return failed
	}}
}

func checkRulesCommand(group *kingpin.CmdClause) command {
	clause := group.Command("rules", "Validate rule files.")
	features, check := cli.FeatureFlag(clause), &selectorCheck{}
	check.register(clause)
	files := clause.Arg("file", "Rule files to check. Use - for standard input. Default: standard input.").Strings()
	return command{clause: clause, run: func(s cli.Streams) error { return checkRuleFiles(s, *files, *features, check) }}
}

// checkRuleFiles prints one line for each problem, and fails if there is any. Duplicate rules are only reported.
func checkRuleFiles(s cli.Streams, paths, features []string, check *selectorCheck) error {
	if len(paths) == 0 {
		paths = []string{cli.Stdin}
	}
	var failed error
	for _, path := range paths {
		groups, err := cli.ReadRuleFile(path, path, rules.Options{Parser: querier.NewParser(features)})
		if err != nil {
			cli.PrintErrors(s, err)
			failed = cli.ErrSilent
			continue
		}
		n := 0
		for _, g := range groups {
			n += len(g.Rules)
		}
		fmt.Fprintf(s.Out, "%s: %d rules found\n", path, n)
		for _, r := range duplicates(groups) {
			fmt.Fprintf(s.Out, "%s: warning: there is more than one rule %s%s\n", path, cli.Escape(r.Name), r.Labels)
		}
		if err := check.run(s, path, selectorsOf(groups)); err != nil {
			return err
		}
	}
	return failed
}

// duplicates returns the rules with the name and labels of an earlier rule in any group: both may write the same
// series.
func duplicates(groups []*rules.Group) (out []*rules.Rule) {
	seen := map[string]int{}
	for _, g := range groups {
		for i := range g.Rules {
			key := g.Rules[i].Name + g.Rules[i].Labels.String()
			if seen[key]++; seen[key] == 2 {
				out = append(out, &g.Rules[i])
			}
		}
	}
	return out
}

const selectorTimeout = time.Minute

// selectorCheck warns of selectors that match no series, or that won't after a move from Prometheus.
type selectorCheck struct {
	cli.Target
	// asks is set if --url was given. The default and the environment do not count, so that a check stays offline unless told.
	asks  bool
	since time.Duration
	// reasons has, for each selector that was looked up, why it matches nothing; "" if it does.
	reasons map[string]string
}

func (c *selectorCheck) register(clause *kingpin.CmdClause) {
	c.Register(clause)
	clause.GetFlag("url").IsSetByUser(&c.asks).Help("Also list the selectors that match no series on this node.")
	clause.Flag("since", "With --url, how far back to look for series.").Default("24h").DurationVar(&c.since)
}

func checkDashboardsCommand(group *kingpin.CmdClause) command {
	clause := group.Command("dashboards", "List the selectors of Grafana dashboards that will match no series.")
	features, check := cli.FeatureFlag(clause), &selectorCheck{}
	check.register(clause)
	files := clause.Arg("file", "Dashboard files to check.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) (failed error) {
		for _, path := range *files {
			text, err := textfile.Read(path, cli.MaxDashboardBytes)
			if err != nil {
				fmt.Fprintln(s.Err, err)
				failed = cli.ErrSilent
				continue
			}
			uses, skipped, err := selectors.InDashboard(text, querier.NewParser(*features))
			if err != nil {
				fmt.Fprintf(s.Err, "%s: %v\n", path, err)
				failed = cli.ErrSilent
				continue
			}
			fmt.Fprintf(s.Out, "%s: %d selectors found\n", path, len(uses))
			for _, where := range skipped {
				fmt.Fprintf(s.Out, "%s: note: %s: skipped a query that is not PromQL, or depends too much on variables\n", path, cli.Escape(where))
			}
			if err := check.run(s, path, uses); err != nil {
				return err
			}
		}
		return failed
	}}
}

// selectorsOf returns the selectors of rules, except those of the series that these rules write themselves.
func selectorsOf(groups []*rules.Group) (uses []selectors.Use) {
	written := selectors.NewWritten()
	for _, g := range groups {
		for i := range g.Rules {
			written[g.Rules[i].Name] = written[g.Rules[i].Name] || g.Rules[i].Kind == rules.Recording
		}
	}
	for _, g := range groups {
		for i := range g.Rules {
			for _, u := range selectors.In("rule "+g.Rules[i].Name, g.Rules[i].Expr) {
				if !written[u.Metric()] {
					uses = append(uses, u)
				}
			}
		}
	}
	return uses
}

// run prints a warning for each selector that needs one. It fails only if the node can't be asked.
func (c *selectorCheck) run(s cli.Streams, path string, uses []selectors.Use) error {
	for _, u := range uses {
		why := u.Pitfall()
		if c.asks {
			found, err := c.lookUp(u.Selector())
			if err != nil {
				return fmt.Errorf("look up %s on %s: %w", u.Selector(), c.Address(), err)
			}
			if why == "" || found == "" { // A pitfall is the better explanation, unless the series are there.
				why = found
			}
		}
		if why != "" {
			fmt.Fprintf(s.Out, "%s: warning: %s: %s\n", path, cli.Escape(u.Where), cli.Escape(why))
		}
	}
	return nil
}

// lookUp says why a selector matches no series, or returns "".
func (c *selectorCheck) lookUp(selector string) (string, error) {
	if why, ok := c.reasons[selector]; ok {
		return why, nil
	}
	client, err := c.Client()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), selectorTimeout)
	defer cancel()
	now, why := time.Now(), ""
	var found []model.LabelSet
	_, err = client.Caller(coverage.PartialQuery, httpretry.Once()).Query(ctx, func(api v1.API) (warnings v1.Warnings, err error) {
		found, warnings, _, err = api.Series(ctx, []string{selector}, now.Add(-c.since), now, v1.WithLimit(1))
		return warnings, err
	})
	if err != nil {
		return "", err
	}
	if len(found) == 0 {
		why = selector + " matches no series."
		for _, reason := range cli.EmptyReasons(ctx, client, selector, v1.Range{Start: now, End: now}) {
			why += " " + reason
		}
	}
	if c.reasons == nil {
		c.reasons = map[string]string{}
	}
	c.reasons[selector] = why
	return why, nil
}
