package alertmanager

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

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
	"github.com/barograph-db/barograph/storage/textfile"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// maxFileBytes is the maximum size of alertmanager.yml and of each template file.
const maxFileBytes = 16 << 20

// Config is a valid alertmanager.yml with its templates. It is immutable.
type Config struct {
	// Warnings describe probable mistakes.
	Warnings []string

	file       *config.Config
	digest     string
	secrets    secrets
	root       *dispatch.Route
	routeKeys  map[*dispatch.Route]string
	inhibitors []*inhibit.InhibitRule
	intervals  *timeinterval.Intervener
	templates  *template.Template
	receivers  map[string][]*integration
	// receiverLabels has a set for each receiver.
	receiverLabels map[string]model.LabelSet
}

// initMatchers makes the library's global parser accept UTF-8 label names, as Alertmanager does by default.
var initMatchers = sync.OnceFunc(func() { compat.InitFromFlags(slog.New(slog.DiscardHandler), featurecontrol.NoopFlags{}) })

// Load reads and validates Options.File. Its errors name the file, and have no secrets.
func Load(opts Options) (*Config, error) {
	opts.EnsureDefaults()
	return load(&opts, &robot.Limiter{})
}

func load(opts *Options, limiter *robot.Limiter) (c *Config, err error) {
	initMatchers()
	var hidden secrets
	defer func() {
		if p := recover(); p != nil { // The library dereferences empty list entries.
			err = fmt.Errorf("a list probably has an empty entry: %v", p)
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
	text, err := textfile.Read(opts.File, maxFileBytes)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(opts.File))
	if err != nil {
		return nil, err
	}
	doc, err := parseFile(text)
	if err != nil {
		return nil, err
	}
	hidden = findSecrets(doc)
	robots := findRobots(doc)
	c = &Config{secrets: hidden, routeKeys: map[*dispatch.Route]string{}}
	if c.file, err = decode(text, robots); err != nil {
		return nil, err
	}
	setDirectory(c.file, dir)
	digest := sha256.New()
	digest.Write(text)
	if err := c.loadTemplates(opts, digest); err != nil {
		return nil, err
	}
	c.digest = fmt.Sprintf("%.8x", digest.Sum(nil))
	c.compile()
	c.checkTemplateNames(doc)
	return c, c.buildReceivers(opts, robots, dir, limiter)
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

// robotList is a key such as wecom_configs in a receiver.
type robotList struct {
	receiver   int // its position
	kind       robot.Kind
	key, value *yaml.Node
}

func findRobots(doc *yaml.Node) (lists []robotList) {
	var top struct{ Receivers []yaml.Node }
	_ = doc.Decode(&top) // The library reports a file of another shape.
	for i, r := range top.Receivers {
		for k := 0; r.Kind == yaml.MappingNode && k+1 < len(r.Content); k += 2 {
			if kind, ok := strings.CutSuffix(r.Content[k].Value, "_configs"); ok && slices.Contains(robot.Kinds, robot.Kind(kind)) {
				lists = append(lists, robotList{i, robot.Kind(kind), r.Content[k], r.Content[k+1]})
			}
		}
	}
	return lists
}

var unknownKey = regexp.MustCompile(`field (.+) not found in type \S+$`)

// decode is config.Load, except that it accepts the keys of robots. Removing them from the text would shift the lines in errors.
func decode(text []byte, robots []robotList) (*config.Config, error) {
	c, err := config.Load(string(text))
	strict, ok := errors.AsType[*yamlv2.TypeError](err)
	if !ok {
		return c, err
	}
	var problems []error
	for _, p := range strict.Errors {
		isRobot := func(l robotList) bool {
			return strings.HasPrefix(p, fmt.Sprintf("line %d: field %s not found", l.key.Line, l.key.Value))
		}
		if !slices.ContainsFunc(robots, isRobot) {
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
	for _, r := range c.Receivers {
		for _, list := range reflect.ValueOf(r).Fields() {
			for i := 0; list.Kind() == reflect.Slice && i < list.Len(); i++ {
				if field := list.Index(i).Elem().FieldByName("HTTPConfig"); field.IsValid() {
					client, _ := reflect.TypeAssert[*commonconfig.HTTPClientConfig](field)
					client.SetDirectory(dir)
				}
			}
		}
	}
}

func (c *Config) loadTemplates(opts *Options, digest hash.Hash) (err error) {
	if c.templates, err = template.FromGlobs(nil); err != nil {
		return err
	}
	base := *opts.ExternalURL
	base.Path, base.RawPath = strings.TrimRight(base.Path, "/"), ""
	c.templates.ExternalURL = &base
	for _, pattern := range c.file.Templates {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			return fmt.Errorf("templates: %s: %w", pattern, err)
		}
		if len(paths) == 0 {
			c.Warnings = append(c.Warnings, fmt.Sprintf("templates: no file matches %s", pattern))
		}
		var converted []byte // The library reads only UTF-8.
		for _, path := range paths {
			text, err := textfile.Read(path, maxFileBytes)
			if err != nil {
				return fmt.Errorf("templates: %w", err)
			}
			digest.Write(text)
			if raw, err := os.ReadFile(path); err == nil && !bytes.HasSuffix(raw, text) {
				converted = append(converted, text...)
			}
		}
		if err := c.templates.FromGlob(pattern); err != nil {
			return err
		}
		if err := c.templates.Parse(bytes.NewReader(converted)); err != nil {
			return err
		}
	}
	return nil
}

var templateCall = regexp.MustCompile(`\{\{-?\s*template\s+("[^"\\]*")`)

// checkTemplateNames warns of calls of templates that are not defined, which would otherwise fail only when an alert fires.
func (c *Config) checkTemplateNames(doc *yaml.Node) {
	defined := map[string]bool{}
	eachText(doc, "", func(_ string, value *yaml.Node) {
		for _, call := range templateCall.FindAllStringSubmatch(value.Value, -1) {
			name := call[1]
			if _, checked := defined[name]; !checked {
				_, err := c.templates.ExecuteTextString("{{ template "+name+" . }}", &template.Data{})
				defined[name] = err == nil || !strings.HasSuffix(err.Error(), name+" not defined")
			}
			if !defined[name] && !strings.Contains(value.Value, "define "+name) {
				c.Warnings = append(c.Warnings, fmt.Sprintf("line %d: the template %s is not defined", value.Line, name))
			}
		}
	})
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
