package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/barograph-db/barograph/ruler/rules"
)

const globalRulesKey = "barograph.global_rules"

// GlobalRules is an entry of barograph.global_rules: rule files whose groups are evaluated over all regions.
type GlobalRules struct {
	// Files are paths or glob patterns, as under rule_files.
	Files []string `yaml:"files"`
	// PartialResponse evaluates the rules over the regions that respond. By default they fail if a region is missing.
	PartialResponse bool `yaml:"partial_response"`
}

func validateGlobalRules(entries []GlobalRules) error {
	var errs []error
	for i, e := range entries {
		if len(e.Files) == 0 || slices.Contains(e.Files, "") {
			errs = append(errs, fmt.Errorf("%s: entry %d has no files, or an empty file name", globalRulesKey, i+1))
		}
	}
	return errors.Join(errs...)
}

// globalRuleLists returns the entries of barograph.global_rules, with patterns relative to the node's working directory.
func (f *File) globalRuleLists() []rules.List {
	var lists []rules.List
	for _, e := range f.Barograph.GlobalRules {
		l := rules.List{Key: globalRulesKey, Mode: rules.ModeOf(true, e.PartialResponse)}
		for _, p := range e.Files {
			if !filepath.IsAbs(p) {
				p = filepath.Join(f.own.dir, p)
			}
			l.Patterns = append(l.Patterns, p)
		}
		lists = append(lists, l)
	}
	return lists
}

// missingGlobalRules returns the files that barograph.global_rules names without wildcards, and that do not exist.
func (f *File) missingGlobalRules() (names []string) {
	for _, l := range f.globalRuleLists() {
		names = append(names, rules.Missing(l.Patterns)...)
	}
	return names
}
