package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/backfill"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/cmd/barograph/scratch"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/ruler/unittest"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// rulesClient sends requests to a node's rule API.
type rulesClient struct {
	cli.Target
	namespace, group string
	owner            string
	files            []string

	// global and partial are the flags of load, and modeGiven is set if --global or --no-global is given.
	global, partial, modeGiven bool
}

func rulesCommands(app *kingpin.Application) []command {
	parent := app.Command("rules", "Test and backfill rules, and manage the rule groups of a cluster.")
	c := &rulesClient{}
	of := func(name, help string) *kingpin.CmdClause {
		clause := parent.Command(name, help)
		c.Register(clause)
		clause.Flag("owner", "Owner of the groups: the name of a user with a scope, or NAME/TENANT. Default: your own groups; list shows all that you may see.").
			StringVar(&c.owner)
		return clause
	}

	list := of("list", "List the rule groups that were loaded through the rule API.")
	list.Arg("namespace", "List only the groups in this namespace.").StringVar(&c.namespace)

	get := of("get", "Print a rule group as YAML.")
	get.Arg("namespace", "Namespace of the group.").Required().StringVar(&c.namespace)
	get.Arg("group", "Name of the group.").Required().StringVar(&c.group)

	load := of("load", "Load the groups from rule files into a namespace, replacing any groups with the same names.")
	load.Flag("namespace", "Namespace to load the groups into.").Required().StringVar(&c.namespace)
	load.Flag("global", "Evaluate the groups over all regions; --no-global makes them local. Default: new groups are local, and existing ones stay as they are.").
		IsSetByUser(&c.modeGiven).BoolVar(&c.global)
	load.Flag("partial-response", "With --global, evaluate the groups over the regions that respond, instead of failing if one is missing.").BoolVar(&c.partial)
	load.Arg("file", "Rule files to load. Use - for standard input.").Required().StringsVar(&c.files)

	remove := of("delete", "Delete a rule group, or all groups in a namespace.")
	remove.Arg("namespace", "Namespace of the group.").Required().StringVar(&c.namespace)
	remove.Arg("group", "Name of the group. Default: all groups.").StringVar(&c.group)

	return []command{
		rulesTestCommand(parent),
		{clause: list, run: c.list},
		{clause: get, run: c.get},
		{clause: load, run: c.load},
		{clause: remove, run: c.remove},
		rulesBackfillCommand(parent),
	}
}

// maxRules is how much of a response is read.
const maxRules = 256 << 20

// noSuchGroup tells the 404 of a rule API from that of a wrong URL.
var noSuchGroup = regexp.MustCompile("(group|namespace) does not exist|no rule groups found")

// do sends a request to the rule API. If there is no such group or namespace, found is false.
func (c *rulesClient) do(method string, body []byte, path ...string) (answer []byte, found bool, err error) {
	client, err := c.Client()
	if err != nil {
		return nil, false, err
	}

	for i, name := range path {
		if name == "" || name == "." || name == ".." {
			return nil, false, fmt.Errorf("%q can't be used in a URL", name)
		}
		path[i] = url.PathEscape(name)
	}
	query := url.Values{}
	if c.owner != "" {
		query.Set("owner", c.owner)
	}
	if c.modeGiven && method == http.MethodPost {
		query.Set("global", strconv.FormatBool(c.global))
		query.Set("partial_response", strconv.FormatBool(c.partial))
	}
	request := apiclient.Request{
		Method: method, Path: strings.Join(append([]string{"/config/v1/rules"}, path...), "/"), Query: query, Body: bytes.NewReader(body),
	}
	if body != nil {
		request.ContentType = "application/yaml"
	}

	resp, err := client.Caller(apiclient.NoSamples, httpretry.Once()).Do(context.Background(), request, apiclient.Limits{MaxBytes: maxRules})
	if err != nil {
		return nil, false, err
	}
	switch {
	case resp.StatusCode == http.StatusNotFound && (method == http.MethodPost || noSuchGroup.Match(resp.Body)):
		return nil, false, nil
	case !resp.OK():
		return nil, false, fmt.Errorf("%s answered %s: %.1000s", client.URL, resp.Status, resp.Text())
	}
	return resp.Body, true, nil
}

// listed is a group in the table.
type listed struct {
	Name     string         `yaml:"name"`
	Owner    string         `yaml:"owner"`
	Interval model.Duration `yaml:"interval"`
	Rules    []yaml.Node    `yaml:"rules"`

	Global          bool `yaml:"global"`
	PartialResponse bool `yaml:"partial_response"`
}

// regions says which regions the group reads.
func (g listed) regions() string {
	switch {
	case g.PartialResponse:
		return "all (partial)"
	case g.Global:
		return "all"
	}
	return "local"
}

// list prints a table of groups.
func (c *rulesClient) list(s cli.Streams) error {
	var path []string
	if c.namespace != "" {
		path = []string{c.namespace}
	}
	c.owner = cmp.Or(c.owner, "*")
	text, _, err := c.do(http.MethodGet, nil, path...)
	if err != nil {
		return err
	}
	var all map[string][]listed
	if err := yaml.Unmarshal(text, &all); err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	w := cli.AlignColumns(s.Out)
	groups := slices.Concat(slices.Collect(maps.Values(all))...)
	owned := slices.ContainsFunc(groups, func(g listed) bool { return g.Owner != "" })
	global := slices.ContainsFunc(groups, func(g listed) bool { return g.Global })
	row := func(owner, regions string, cells ...string) {
		if owned {
			cells = append(cells, owner)
		}
		if global {
			cells = append(cells, regions)
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	row("OWNER", "REGIONS", "NAMESPACE", "GROUP", "RULES", "INTERVAL")
	for _, namespace := range slices.Sorted(maps.Keys(all)) {
		for _, g := range all[namespace] {
			interval := "default"
			if g.Interval != 0 {
				interval = g.Interval.String()
			}
			row(cli.Escape(cmp.Or(g.Owner, "-")), g.regions(), cli.Escape(namespace), cli.Escape(g.Name), fmt.Sprint(len(g.Rules)), interval)
		}
	}
	return w.Flush()
}

// get prints the YAML of a group.
func (c *rulesClient) get(s cli.Streams) error {
	text, found, err := c.do(http.MethodGet, nil, c.namespace, c.group)
	if err != nil {
		return err
	}
	if !found {
		return c.none()
	}
	return cli.WriteData(s.Out, text)
}

func (c *rulesClient) none() error {
	if c.group == "" {
		return fmt.Errorf("namespace %q has no groups", c.namespace)
	}
	return fmt.Errorf("there is no group %q in namespace %q", c.group, c.namespace)
}

// load sends the groups of all files, if none of them has an error.
func (c *rulesClient) load(s cli.Streams) error {
	if c.partial && !c.global {
		return errors.New("--partial-response requires --global")
	}
	var all []rules.Text
	from := map[string]string{} // the file, by the group's name
	for _, path := range c.files {
		texts, err := rules.ReadFile(path, rules.Options{Parser: querier.NewParser(querier.Features())}) // The server checks the features itself.
		if err != nil {
			cli.PrintErrors(s, err)
			return cli.ErrSilent
		}
		for _, t := range texts {
			if other, twice := from[t.Name]; twice {
				return fmt.Errorf("group %q is in both %s and %s", t.Name, other, path)
			}
			from[t.Name] = path
		}
		all = append(all, texts...)
	}
	for i, t := range all {
		_, found, err := c.do(http.MethodPost, []byte(t.YAML), c.namespace)
		if err == nil && !found {
			err = fmt.Errorf("%s has no rule API", c.Address())
		}
		if err != nil {
			return fmt.Errorf("group %q: %w (%d of %d groups are loaded)", t.Name, err, i, len(all))
		}
		fmt.Fprintf(s.Out, "%s: group %s is loaded\n", from[t.Name], cli.Escape(t.Name))
	}
	return nil
}

// remove deletes a group, or a namespace.
func (c *rulesClient) remove(s cli.Streams) error {
	path := []string{c.namespace}
	if c.group != "" {
		path = append(path, c.group)
	}
	_, found, err := c.do(http.MethodDelete, nil, path...)
	if err != nil {
		return err
	}
	if !found {
		return c.none()
	}
	fmt.Fprintln(s.Out, "deleted")
	return nil
}

func rulesTestCommand(group *kingpin.CmdClause) command {
	clause := group.Command("test", "Run unit tests for rules, written in promtool's format.")
	only := clause.Flag("run", "Run only the tests whose names match this regular expression. Can be repeated.").PlaceHolder("REGEXP").Strings()
	features := cli.FeatureFlag(clause)
	files := clause.Arg("file", "Test files.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) error { return testRules(s, *files, *only, *features) }}
}

// testRules runs the tests of each file and prints the results as promtool does. It fails if a test fails.
func testRules(s cli.Streams, paths, only, features []string) error {
	o := unittest.Options{
		Open:  func(step time.Duration) (unittest.Store, error) { return scratch.Open(step, features) },
		Rules: rules.Options{Parser: querier.NewParser(features)},
	}
	if len(only) > 0 {
		var err error
		if o.Only, err = regexp.Compile(strings.Join(only, "|")); err != nil {
			return fmt.Errorf("--run: %w", err)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var failed error
	for _, path := range paths {
		fmt.Fprintf(s.Out, "Unit Testing: %s\n", path)
		v := unittest.Run(ctx, path, o)
		for _, w := range v.Warnings {
			fmt.Fprintf(s.Err, "  WARNING: %s\n", w)
		}
		if len(v.Failed) == 0 {
			fmt.Fprintf(s.Out, "  SUCCESS\n\n")
			continue
		}
		failed = cli.ErrSilent
		fmt.Fprintln(s.Err, "  FAILED:")
		for _, err := range v.Failed {
			fmt.Fprintf(s.Err, "%v\n\n", err)
		}
	}
	return failed
}

// backfiller is the command rules backfill.
type backfiller struct {
	cli.Target
	start, end   string
	step         string
	namespace    string
	owner        string
	window       time.Duration
	allowMissing bool
	files        []string

	store *backfill.Store
}

func rulesBackfillCommand(parent *kingpin.CmdClause) command {
	clause := parent.Command("backfill", "Evaluate recording rules over a past time range and store the results.")
	b := &backfiller{}
	b.Register(clause)
	clause.Flag("start", "Start time, in RFC 3339, as a Unix timestamp, or like -1h.").Required().PlaceHolder("TIME").StringVar(&b.start)
	clause.Flag("end", "End time, exclusive. Default: now.").PlaceHolder("TIME").StringVar(&b.end)
	clause.Flag("step", "Evaluation interval for all groups. Default: the interval of each group.").PlaceHolder("DURATION").StringVar(&b.step)
	clause.Flag("namespace", "Namespace of the groups on the server: the path of their rule file, or their namespace in the rule API. "+
		"It determines the evaluation timestamps. Default: the path given on the command line.").StringVar(&b.namespace)
	clause.Flag("owner", "Owner of the groups on the server, if a user with a scope has loaded them. It determines the evaluation timestamps, "+
		"but not the scope, which is that of your credentials.").StringVar(&b.owner)
	clause.Flag("window", "Time range that each query to the server covers.").Default("2h").DurationVar(&b.window)
	clause.Flag("allow-missing", "Continue where the server reports that it lacks samples, and exit with 0 even if it keeps earlier results that differ.").
		BoolVar(&b.allowMissing)
	clause.Arg("file", "Rule files.").Required().StringsVar(&b.files)
	return command{clause: clause, run: b.run}
}

func (b *backfiller) run(s cli.Streams) error {
	defer b.RemindOfOtherSite(s)
	from, to, err := b.bounds(time.Now())
	if err != nil {
		return err
	}
	var step time.Duration
	if b.step != "" {
		if step, err = cli.ParseStep(b.step); err != nil {
			return err
		}
	}

	client, err := b.Client()
	if err != nil {
		return err
	}
	server := migrate.NewDestination(client)
	server.Retrying = cli.WarnOfRetries(s.Err)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	config, err := backfill.ReadServerConfig(ctx, server)
	if cli.IsDenied(err) {
		fmt.Fprintln(s.Err, "barograph: note: this user may not read the server's configuration, so groups that do not set "+
			"interval and query_offset get the defaults, 1m and 0s")
	} else if err != nil {
		return err
	}
	groups, err := b.groups(s, config, step)
	if err != nil {
		return err
	}

	bar := cli.NewProgress(0, cli.InUnits("evaluations"))
	job := backfill.New(backfill.Options{
		Client: client, Groups: groups, From: from, To: to, Window: b.window, AllowMissing: b.allowMissing,
		Retries:  server.Retries(),
		Write:    func(ctx context.Context, all []prompb.TimeSeries) (bool, error) { return b.store.Write(ctx, all) },
		Progress: bar.Add,
		Warn:     func(text string) { fmt.Fprintln(s.Err, "warning:", cli.Escape(text)) },
		Note:     func(text string) { fmt.Fprintln(cli.AboveBar(s.Err), "barograph: note:", cli.Escape(text)) },
	})
	if b.store, err = backfill.OpenStore(ctx, s, server, config, from); err != nil {
		return err
	}
	defer b.store.Close()

	bar.Total = job.Evaluations()
	endBar := bar.Show(s.Err)
	reached, err := job.Run(ctx)
	endBar()

	fmt.Fprintf(s.Out, "wrote %d samples of %d evaluations in %s\n", b.store.Stored(), bar.Done.Load(), bar.Elapsed())
	if b.store.Expired() > 0 {
		fmt.Fprintf(s.Out, "skipped %s that the server's retention rules do not keep\n", cli.Counted(b.store.Expired(), "sample"))
	}
	if covered := job.Coverage(); !covered.Complete() {
		fmt.Fprintf(s.Out, "the server lacked samples, so some results may be wrong or missing (%s)\n", cli.CausesText(covered))
	}
	leftOut := dirimport.ReportLeftOut(s, "backfill", b.store.Result(), b.allowMissing)
	return errors.Join(leftOut, b.reportLeftovers(s, job.Leftovers()), b.outcome(ctx, reached, err))
}

// reportLeftovers fails the command if the server keeps results that the rules do not yield, unless the user allows that.
func (b *backfiller) reportLeftovers(s cli.Streams, l backfill.Leftovers) error {
	if l.Samples == 0 {
		return nil
	}

	text := fmt.Sprintf("the server keeps %s that these rules do not yield, for example of %s", cli.Counted(l.Samples, "earlier result"), cli.Escape(l.Metric))
	if b.allowMissing {
		fmt.Fprintln(s.Err, "warning:", text)
		return nil
	}
	return fmt.Errorf("backfill: %s. To remove them, POST /api/v1/admin/tsdb/delete_series?match[]=SELECTOR&start=%s&end=%s, with a selector of "+
		"the rules' series, and run this command again. Add --allow-missing to keep them", text, cli.ExactTime(l.Mint), cli.ExactTime(l.Maxt))
}

// outcome returns the error of a backfill that has ended with err, and whose results are stored up to the time reached.
func (b *backfiller) outcome(ctx context.Context, reached int64, err error) error {
	if errors.Is(err, backfill.ErrExpired) {
		return fmt.Errorf("backfill: %w", err)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		return fmt.Errorf("backfill: %w; continue with --start=%s", err, cli.ExactTime(reached))
	}
	if err := b.store.CheckSizeLimit(ctx); err != nil {
		return fmt.Errorf("backfill: %w", err)
	}
	if b.store.Expired() > 0 {
		return fmt.Errorf("backfill: %w; the others are stored", backfill.ErrExpired)
	}
	return nil
}

// bounds returns the first time and the end, in milliseconds since 1970.
func (b *backfiller) bounds(now time.Time) (from, to int64, err error) {
	start, err := cli.ParseTime("start", b.start, now)
	if err != nil {
		return 0, 0, err
	}
	end, err := cli.ParseTime("end", b.end, now)
	if err != nil {
		return 0, 0, err
	}
	switch {
	case !start.Before(end):
		return 0, 0, errors.New("--start is not before --end")
	case b.window < time.Second:
		return 0, 0, errors.New("--window is below 1s")
	}
	return start.UnixMilli(), end.UnixMilli(), nil
}

// groups reads the rule files as the server would. config is nil if the user may not read it. A step
// other than 0 replaces the interval of all groups.
func (b *backfiller) groups(s cli.Streams, config *backfill.ServerConfig, step time.Duration) (out []*rules.Group, err error) {
	// The server checks the features itself.
	o := rules.Options{Parser: querier.NewParser(querier.Features()), Interval: time.Minute}
	if config != nil {
		o.Interval, o.QueryOffset = time.Duration(config.Global.Interval), time.Duration(config.Global.Offset)
	}

	for _, path := range b.files {
		namespace := b.namespace
		if namespace == "" {
			namespace = path
		}
		groups, err := cli.ReadRuleFile(path, namespace, o)
		if err != nil {
			cli.PrintErrors(s, err)
			return nil, cli.ErrSilent
		}
		for _, g := range groups {
			g.Owner = b.owner
			if step != 0 {
				g.Interval = step
			}
			for i := range g.Rules {
				if r := &g.Rules[i]; r.Kind == rules.Alerting {
					fmt.Fprintf(s.Err, "barograph: note: %s: skipping the alerting rule %s\n", path, cli.Escape(r.Name))
				}
			}
			out = append(out, g)
		}
	}
	return out, nil
}
