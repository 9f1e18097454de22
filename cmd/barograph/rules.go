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
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/rules"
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
