package job

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// maxFileBytes is the maximum size of a file in scrape_config_files.
const maxFileBytes = 16 << 20

// Parse parses the section scrape_configs, which may be nil, and the files in scrape_config_files. File names are relative
// to dir and, in those files, to their own directory. The error joins all errors: an *yamlfile.Error for the section, and
// errors that begin with the path for files. A kind of service discovery that this build lacks is no error: see
// Config.Missing.
func Parse(section *yaml.Node, files []string, dir string, d Defaults) ([]*Config, error) {
	d.ensure()
	p := parser{defaults: &d, found: map[string]string{}}
	p.section(section, "", dir)
	for _, pattern := range files {
		p.files(pattern, dir)
	}
	if err := errors.Join(p.errs...); err != nil {
		return nil, err
	}
	return p.jobs, nil
}

type parser struct {
	defaults *Defaults
	jobs     []*Config
	found    map[string]string // position of each job name
	errs     []error
}

// section reads a list of jobs. path is empty for the configuration file itself.
func (p *parser) section(n *yaml.Node, path, dir string) {
	if n == nil || n.Kind == 0 || n.ShortTag() == "!!null" {
		return
	}
	report := func(err error) {
		if path != "" {
			err = yamlfile.In(path, err)
		}
		p.errs = append(p.errs, err)
	}
	list, err := yamlfile.Expand(n)
	if err != nil {
		report(err)
		return
	}
	if list.Kind != yaml.SequenceNode {
		report(yamlfile.At(list, "scrape_configs must be a list"))
		return
	}
	for _, item := range list.Content {
		c, err := p.job(item, path, dir)
		if err != nil {
			report(err)
			continue
		}
		p.jobs = append(p.jobs, c)
	}
}

// job reads a job; each error has a line.
func (p *parser) job(n *yaml.Node, path, dir string) (*Config, error) {
	if n.Kind != yaml.MappingNode {
		return nil, yamlfile.At(n, "each entry of scrape_configs must be a mapping (key: value)")
	}
	missing := kinds.Strip(n)
	c := &Config{}
	if err := yamlfile.Strict(n, c); err != nil {
		return nil, err
	}
	for _, m := range missing {
		m.Job, m.File = c.JobName, path
		c.missing = append(c.missing, m)
	}
	c.setDirectory(dir)
	c.inherit(p.defaults)
	var errs []error
	for _, e := range c.validate() {
		errs = append(errs, &yamlfile.Error{Line: e.line(n), Text: e.err.Error()})
	}
	if before, twice := p.found[c.JobName]; twice && c.JobName != "" {
		errs = append(errs, &yamlfile.Error{Line: keyError{key: "job_name", entry: -1}.line(n), Text: fmt.Sprintf("the job_name %q is given twice, first in %s", c.JobName, before)})
	} else {
		p.found[c.JobName] = fmt.Sprintf("line %d", keyError{key: "job_name", entry: -1}.line(n))
		if path != "" {
			p.found[c.JobName] += " of " + path
		}
	}
	return c, errors.Join(errs...)
}

// line returns the line of the error, which is the job's first line if the job lacks the key.
func (e keyError) line(job *yaml.Node) int {
	for i := 0; i+1 < len(job.Content); i += 2 {
		key, value := job.Content[i], job.Content[i+1]
		switch {
		case key.Value != e.key:
		case e.entry >= 0 && e.entry < len(value.Content):
			return value.Content[e.entry].Line
		default:
			return key.Line
		}
	}
	return job.Line
}

// onlyLast matches the patterns allowed in scrape_config_files, with a * only in the last part.
var onlyLast = regexp.MustCompile(`^[^*]*(\*[^/]*)?$`)

// CheckPattern returns an error for an invalid entry of scrape_config_files.
func CheckPattern(pattern string) error {
	if !onlyLast.MatchString(pattern) {
		return fmt.Errorf("%q has a * before the last /", pattern)
	}
	if _, err := filepath.Match(pattern, ""); err != nil {
		return fmt.Errorf("%q: %w", pattern, err)
	}
	return nil
}

// files reads the jobs in the files that match a pattern. There may be none.
func (p *parser) files(pattern, dir string) {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(dir, pattern)
	}
	paths, err := textfile.Glob(pattern)
	if err != nil && !errors.Is(err, filepath.ErrBadPattern) { // An invalid pattern matches nothing; see CheckPattern.
		p.errs = append(p.errs, yamlfile.In(pattern, err))
	}
	for _, path := range paths {
		if err := p.file(path); err != nil {
			p.errs = append(p.errs, yamlfile.In(path, err))
		}
	}
}

func (p *parser) file(path string) error {
	data, err := textfile.Read(path, maxFileBytes)
	if err != nil {
		return err
	}
	text, err := yamlfile.Parse(data)
	if err != nil {
		return err
	}
	doc, err := text.Single()
	if err != nil || doc == nil {
		return err
	}
	var content struct {
		ScrapeConfigs yaml.Node `yaml:"scrape_configs"`
	}
	if err := text.Decode(doc, &content); err != nil {
		return err
	}
	p.section(&content.ScrapeConfigs, path, filepath.Dir(path))
	return nil
}
