package alertmanager

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/template"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// templateText is a setting of an integration that is a template.
type templateText struct {
	key, text string
	line      int
}

// findTemplates returns the settings below a node that have template actions.
func findTemplates(entry *yaml.Node) (all []templateText) {
	for i := 0; entry.Kind == yaml.MappingNode && i+1 < len(entry.Content); i += 2 {
		// Credentials may have any characters.
		if key := entry.Content[i].Value; key != "http_config" && key != "secret" && !strings.HasPrefix(key, "auth_") {
			eachText(entry.Content[i+1], key, func(key string, value *yaml.Node) {
				if strings.Contains(value.Value, "{{") {
					all = append(all, templateText{key, value.Value, value.Line})
				}
			})
		}
	}
	return all
}

// redefinedDefaults returns the settings that an entry leaves at their defaults, if template files may have changed their meaning.
func (c *Config) redefinedDefaults(list integrationList, index int) (all []templateText) {
	if len(c.sources.Templates) == 0 || list.hasRobots() {
		return nil
	}
	keyOf := func(f reflect.StructField) string {
		key, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		return key
	}
	entry := list.value.Content[index]
	written := map[string]bool{}
	eachText(entry, "", func(_ string, value *yaml.Node) { written[value.Value] = true })

	for field, entries := range reflect.ValueOf(c.file.Receivers[list.receiver]).Fields() {
		if keyOf(field) != list.key.Value || index >= entries.Len() {
			continue
		}
		for setting, value := range entries.Index(index).Elem().Fields() {
			if value.Kind() == reflect.String && strings.HasPrefix(value.String(), "{{") && !written[value.String()] {
				all = append(all, templateText{keyOf(setting), value.String(), entry.Line})
			}
		}
	}
	return all
}

// try expands a template, and returns only its error.
func (c *Config) try(t templateText, data *template.Data) (err error) {
	if t.key == "html" {
		_, err = c.templates.ExecuteHTMLString(t.text, data)
	} else {
		_, err = c.templates.ExecuteTextString(t.text, data)
	}
	return err
}

// warn adds a warning, once.
func (c *Config) warn(format string, args ...any) {
	if text := c.secrets.inConfigError(fmt.Sprintf(format, args...)); !slices.Contains(c.Warnings, text) {
		c.Warnings = append(c.Warnings, text)
	}
}

// lint warns of mistakes that would otherwise show only when an alert fires. They are no errors, since a real alert may differ
// from the sample, and a file may appear later.
func (c *Config) lint(doc *yaml.Node) {
	before := len(c.Warnings)
	firing, resolved := c.sampleData(false), c.sampleData(true)
	reported := c.checkTemplateNames(doc)
	type trial struct {
		key, text    string
		sendResolved bool
	}
	tried := map[trial]bool{}
	for _, r := range c.file.Receivers {
		for _, to := range c.receivers[r.Name] {
			for _, t := range to.templates {
				this := trial{t.key, t.text, to.SendResolved()}
				if reported[t.text] || tried[this] {
					continue
				}
				tried[this] = true

				if err := c.try(t, firing); err != nil {
					c.warn("line %d: %s fails for a sample alert: %v", t.line, t.key, err)
				} else if err := c.try(t, resolved); err != nil && to.SendResolved() {
					c.warn("line %d: %s fails for a resolved alert: %v", t.line, t.key, err)
				}
			}
		}
	}

	c.root.Walk(func(r *dispatch.Route) {
		for _, name := range slices.Sorted(maps.Keys(r.RouteOpts.Labels)) {
			if err := c.try(templateText{text: string(r.RouteOpts.Labels[name])}, firing); err != nil {
				c.warn("the label %s of a route fails for a sample alert: %v", name, err)
			}
		}
	})
	c.failingTemplates = len(c.Warnings) - before
	eachFile(doc, c.sources.Dir, c.checkFile)
}

// sampleData returns the data of a notification with one ordinary alert.
func (c *Config) sampleData(resolved bool) *template.Data {
	now := time.Now()
	sample := &state.Alert{
		Labels:      model.LabelSet{model.AlertNameLabel: "SampleAlert", "severity": "critical", "job": "node", "instance": "host.example.org:9100"},
		Annotations: model.LabelSet{"summary": "This is a sample alert.", "description": "It is only used to try the templates."},
		StartsAt:    now.Add(-time.Hour).UnixMilli(), EndsAt: now.Add(-time.Minute).UnixMilli(), Resolved: resolved,
	}
	return c.templates.Data("sample", sample.Labels, nil, notify.ReasonFirstNotification.String(), libraryAlerts([]*state.Alert{sample})...)
}

var templateCall = regexp.MustCompile(`\{\{-?\s*template\s+("[^"\\]*")`)

// checkTemplateNames warns of calls of templates that are not defined, also in branches that the sample does not take. It returns
// the texts that have such calls.
func (c *Config) checkTemplateNames(doc *yaml.Node) map[string]bool {
	reported := map[string]bool{}
	defined := map[string]bool{}
	eachText(doc, "", func(_ string, value *yaml.Node) {
		for _, call := range templateCall.FindAllStringSubmatch(value.Value, -1) {
			name := call[1]
			if _, checked := defined[name]; !checked {
				_, err := c.templates.ExecuteTextString("{{ template "+name+" . }}", &template.Data{})
				defined[name] = err == nil || !strings.HasSuffix(err.Error(), name+" not defined")
			}
			if !defined[name] && !strings.Contains(value.Value, "define "+name) {
				c.warn("line %d: the template %s is not defined", value.Line, name)
				reported[value.Value] = true
			}
		}
	})
	return reported
}

// freeKeys are the mappings whose keys the user chooses.
var freeKeys = []string{"route", "inhibit_rules", "labels", "details", "payload", "fields", "custom_fields", "attributes", "metadata", "headers"}

// namedFile is a file that the configuration names.
type namedFile struct {
	key, path string
	line      int
}

// eachFile visits the files that a document names. Relative paths begin in configDir for HTTP clients and robots, and otherwise in the
// working directory.
func eachFile(doc *yaml.Node, configDir string, visit func(namedFile)) {
	var walk func(n *yaml.Node, dir string)
	walk = func(n *yaml.Node, dir string) {
		if n.Kind != yaml.MappingNode {
			for _, child := range n.Content {
				walk(child, dir)
			}
			return
		}
		for pair := range slices.Chunk(n.Content, 2) {
			switch key, value := pair[0].Value, pair[1]; {
			case slices.Contains(freeKeys, key):
			case key == "http_config" || isRobotKey(key):
				walk(value, configDir)
			case strings.HasSuffix(key, "_file") || key == "files":
				eachText(value, key, func(_ string, path *yaml.Node) {
					visit(namedFile{key: key, path: commonconfig.JoinDir(dir, path.Value), line: path.Line})
				})
			default:
				walk(value, dir)
			}
		}
	}
	walk(doc, "")
}

// checkFile warns of a file that can't be opened, or is not text.
func (c *Config) checkFile(file namedFile) {
	if file.path == "" {
		return
	}
	// Without the flag, a named pipe would block.
	f, err := os.OpenFile(file.path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		c.warn("line %d: %s: %v", file.line, file.key, err)
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && (info.IsDir() || info.Mode().IsRegular() && info.Size() == 0) {
		c.warn("line %d: %s: %s is empty, or a directory", file.line, file.key, f.Name())
	}
	if err := secretfile.CheckFile(f.Name()); err != nil {
		c.warn("line %d: %s: %v", file.line, file.key, err)
	}
}
