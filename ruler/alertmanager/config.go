package alertmanager

import (
	"errors"
	"fmt"
	htmltemplate "html/template"
	"iter"
	"log/slog"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/featurecontrol"
	"github.com/prometheus/alertmanager/inhibit"
	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/template"
	"github.com/prometheus/alertmanager/timeinterval"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// shared is what all configurations of a node have in common.
type shared struct {
	limiter robot.Limiter
	memory  *messageBudget
}

func newShared(opts *Options) *shared { return &shared{memory: newMessageBudget(opts.Memory)} }

// Config is a valid alertmanager.yml with its templates. It is immutable.
type Config struct {
	// Warnings describe probable mistakes.
	Warnings []string

	shared     *shared
	sources    *sources
	file       *config.Config
	digest     string
	secrets    secrets
	root       *dispatch.Route
	routeKeys  map[*dispatch.Route]string
	inhibitors []*inhibit.InhibitRule
	intervals  *timeinterval.Intervener
	templates  *template.Template
	// textTemplates is the set within templates, to which robots add functions.
	textTemplates *texttemplate.Template
	receivers     map[string][]*integration
	// receiverLabels has a set for each receiver.
	receiverLabels map[string]model.LabelSet
	// failingTemplates counts the warnings about templates.
	failingTemplates   int
	clientCertificates []secretfile.ClientCertificate
}

// initMatchers makes the library's global parser accept UTF-8 label names, as Alertmanager does by default.
var initMatchers = sync.OnceFunc(func() { compat.InitFromFlags(slog.New(slog.DiscardHandler), featurecontrol.NoopFlags{}) })

// Load reads and validates Options.File. Its errors name the file, and have no secrets.
func Load(opts Options) (*Config, error) {
	opts.EnsureDefaults()
	return load(&opts, newShared(&opts), nil)
}

// load builds a configuration from saved sources or, if that is nil, from the files.
func load(opts *Options, sh *shared, saved *sources) (c *Config, err error) {
	initMatchers()
	var hidden secrets
	defer func() {
		if p := recover(); p != nil { // The library dereferences empty list entries, and an empty global.http_config.
			err = fmt.Errorf("a list probably has an empty entry, or a key has no value: %v", p)
		}
		if err != nil {
			var all []error
			for _, e := range yamlfile.Errors(err) {
				e.Text = hidden.inConfigError(e.Text)
				all = append(all, e)
			}
			c, err = nil, yamlfile.In(opts.File, errors.Join(all...))
		}
	}()

	c = &Config{shared: sh, sources: saved, routeKeys: map[*dispatch.Route]string{}}
	if saved == nil {
		if c.sources, err = readSources(opts.File); err != nil {
			return nil, err
		}
	}
	doc, err := parseFile(c.sources.Text)
	if err != nil {
		return nil, err
	}
	hidden = findSecrets(doc, c.sources.Dir)
	c.secrets, c.clientCertificates = hidden, secretfile.FindClientCertificates(doc, c.sources.Dir)
	lists := findIntegrationLists(doc)
	if c.file, err = decode(c.sources.Text, lists); err != nil {
		return nil, yamlfile.NameOddSpaces(c.sources.Text, err)
	}
	setDirectory(c.file, c.sources.Dir)
	confineHeaders(c.file)

	if saved == nil {
		if c.Warnings, err = c.sources.readTemplates(c.file.Templates); err != nil {
			return nil, err
		}
	}
	if err := c.parseTemplates(opts); err != nil {
		return nil, err
	}
	c.digest = c.sources.digest()

	c.defuseEmptyValues()
	c.compile()
	if err := c.buildReceivers(opts, lists); err != nil {
		return nil, err
	}
	c.lint(doc)
	return c, nil
}

// parseFile returns the document of a file without aliases. It is empty if the file is.
func parseFile(text []byte) (*yaml.Node, error) {
	f, err := yamlfile.Parse(text)
	if err != nil {
		return nil, err
	}
	doc, err := f.Single()
	if err != nil || doc == nil {
		return &yaml.Node{}, err
	}
	return yamlfile.Expand(doc)
}

// eachText calls f for each scalar below a node, with the nearest key above it.
func eachText(n *yaml.Node, key string, f func(key string, value *yaml.Node)) {
	for i, child := range n.Content {
		if n.Kind != yaml.MappingNode {
			eachText(child, key, f)
		} else if i%2 == 1 {
			eachText(child, n.Content[i-1].Value, f)
		}
	}
	if n.Kind == yaml.ScalarNode {
		f(key, n)
	}
}

// integrationList is a key such as webhook_configs in a receiver.
type integrationList struct {
	receiver   int // its position
	kind       string
	key, value *yaml.Node
}

func (l integrationList) hasRobots() bool { return isRobotKey(l.key.Value) }

func isRobotKey(key string) bool {
	kind, ok := strings.CutSuffix(key, "_configs")
	return ok && slices.Contains(robot.Kinds, robot.Kind(kind))
}

func findIntegrationLists(doc *yaml.Node) (lists []integrationList) {
	var top struct{ Receivers []yaml.Node }
	_ = doc.Decode(&top) // The library reports a file of another shape.
	for i, r := range top.Receivers {
		for k := 0; r.Kind == yaml.MappingNode && k+1 < len(r.Content); k += 2 {
			if kind, ok := strings.CutSuffix(r.Content[k].Value, "_configs"); ok {
				lists = append(lists, integrationList{i, kind, r.Content[k], r.Content[k+1]})
			}
		}
	}
	return lists
}

var unknownKey = regexp.MustCompile(`field (.+) not found in type \S+$`)

// decode is config.Load, except that it accepts the keys of robots. Removing them from the text would shift the lines in errors.
func decode(text []byte, lists []integrationList) (*config.Config, error) {
	c, err := config.Load(string(text))
	strict, ok := errors.AsType[*yamlv2.TypeError](err)
	if !ok {
		return c, err
	}
	var problems []error
	for _, p := range strict.Errors {
		isRobot := func(l integrationList) bool {
			return l.hasRobots() && strings.HasPrefix(p, fmt.Sprintf("line %d: field %s not found", l.key.Line, l.key.Value))
		}
		if !slices.ContainsFunc(lists, isRobot) {
			problems = append(problems, errors.New(yamlfile.Plain(unknownKey.ReplaceAllString(p, `unknown key "$1"`))))
		}
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	c = &config.Config{}
	if err := yamlv2.Unmarshal(text, c); err != nil {
		return nil, err
	}
	if c.Route.Continue {
		return nil, errors.New("the root route must not have continue")
	}
	return c, nil
}

// setDirectory resolves the paths that Alertmanager takes as relative to its file: those of templates, and those in http_config.
func setDirectory(c *config.Config, dir string) {
	for i, path := range c.Templates {
		c.Templates[i] = commonconfig.JoinDir(dir, path)
	}
	c.Global.HTTPConfig.SetDirectory(dir)
	for client := range httpConfigs(c) {
		(*client).SetDirectory(dir)
	}
}

// confineHeaders keeps the http_headers of the library's integrations from other hosts.
func confineHeaders(c *config.Config) {
	for client := range httpConfigs(c) {
		if *client != nil {
			*client = new(secretfile.ConfineHeaders(**client)) // It may be the global one, which robots use too.
		}
	}
}

// httpConfigs returns the address of the field http_config of each integration of the library.
func httpConfigs(c *config.Config) iter.Seq[**commonconfig.HTTPClientConfig] {
	return func(yield func(**commonconfig.HTTPClientConfig) bool) {
		for _, r := range c.Receivers {
			for _, list := range reflect.ValueOf(r).Fields() {
				for i := 0; list.Kind() == reflect.Slice && i < list.Len(); i++ {
					field := list.Index(i).Elem().FieldByName("HTTPConfig")
					if field.IsValid() && !yield(field.Addr().Interface().(**commonconfig.HTTPClientConfig)) {
						return
					}
				}
			}
		}
	}
}

func (c *Config) parseTemplates(opts *Options) (err error) {
	// The library can only name a template after its file if it reads that file itself.
	var html *htmltemplate.Template
	c.templates, err = template.FromGlobs(nil, func(t *texttemplate.Template, h *htmltemplate.Template) { c.textTemplates, html = t, h })
	if err != nil {
		return err
	}
	if err := escapeChatTemplates(c.textTemplates); err != nil {
		return err
	}
	base := *opts.ExternalURL
	base.Path, base.RawPath = strings.TrimRight(base.Path, "/"), ""
	c.templates.ExternalURL = &base

	library, err := c.textTemplates.Clone()
	if err != nil {
		return err
	}
	for _, t := range c.sources.Templates {
		if _, err := c.textTemplates.New(filepath.Base(t.Path)).Parse(string(t.Text)); err != nil {
			return err
		}
		if _, err := html.New(filepath.Base(t.Path)).Parse(string(t.Text)); err != nil {
			return err
		}
	}
	return narrowLinks(c.textTemplates, library)
}

// compile prepares routes, inhibition rules and time intervals.
func (c *Config) compile() {
	c.root = dispatch.NewRoute(c.file.Route, nil)
	c.root.Walk(func(r *dispatch.Route) { c.routeKeys[r] = r.Key() })
	for _, rule := range c.file.InhibitRules {
		c.inhibitors = append(c.inhibitors, inhibit.NewInhibitRule(rule))
	}
	intervals := map[string][]timeinterval.TimeInterval{}
	for _, named := range c.file.MuteTimeIntervals {
		intervals[named.Name] = named.TimeIntervals
	}
	for _, named := range c.file.TimeIntervals {
		intervals[named.Name] = named.TimeIntervals
	}
	c.intervals = timeinterval.NewIntervener(intervals)
	if c.file.TracingConfig.Endpoint != "" || !reflect.ValueOf(c.file.EventRecorder).IsZero() {
		c.Warnings = append(c.Warnings, "the sections tracing and event_recorder are ignored")
	}
}

// Counts returns the numbers of routes, receivers and inhibition rules.
func (c *Config) Counts() (routes, receivers, inhibitRules int) {
	return len(c.routeKeys), len(c.receivers), len(c.inhibitors)
}
