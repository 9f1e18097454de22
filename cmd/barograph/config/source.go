package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

const ownKey = "barograph"

// source is one of the two configuration files. Its path is empty if there is none.
type source struct {
	path string
	dir  string // that the names in it are relative to
	text []byte
	doc  *yaml.Node // nil if there is nothing in the file
	// empty is set if the file has no keys.
	empty bool
}

func readSource(path, flag string) (s source, err error) {
	s = source{path: path, dir: filepath.Dir(path)}
	if path != "" {
		if s.text, err = textfile.Read(path, maxFileBytes); err != nil {
			return s, fmt.Errorf("read the configuration (%s): %w", flag, err)
		}
	}
	return s, nil
}

func (s *source) parseInto(f *File) (err error) {
	if s.doc, err = f.parse(s.text); err != nil {
		return fileError(s.path, err)
	}
	s.empty = s.path != "" && (s.doc == nil || len(s.doc.Content) == 0)
	return nil
}

// locate adds the file and their lines to errors of validation. err may be nil.
func (s *source) locate(err error) error {
	if err == nil {
		return nil
	}
	return fileError(s.path, located(s.doc, err))
}

// keys returns the top-level keys.
func (s *source) keys() (keys []*yaml.Node) {
	for i := 0; s.doc != nil && i < len(s.doc.Content); i += 2 {
		keys = append(keys, s.doc.Content[i])
	}
	return keys
}

// addOwn takes the section barograph from a second file.
func (f *File) addOwn(main, own source) error {
	for _, key := range main.keys() {
		if key.Value == ownKey {
			return fileError(main.path, lineError(key, "with --config.barograph-file, this section belongs in %s", own.path))
		}
	}
	var second File
	if err := own.parseInto(&second); err != nil {
		return err
	}
	for _, key := range own.keys() {
		switch {
		case key.Value == receiveKey && !f.Receive.IsZero():
			return fileError(own.path, lineError(key, "%s is in the file of --config.file too", receiveKey))
		case key.Value == receiveKey: // prometheus-operator writes the other file, and does not know the key.
			f.Receive = second.Receive
			if err := f.readReceive(); err != nil {
				return fileError(own.path, own.locate(err))
			}
		case key.Value != ownKey:
			return fileError(own.path, lineError(key, "%s belongs in the file of --config.file; this one has only the section barograph", key.Value))
		}
	}
	f.Barograph, f.hasBackup = second.Barograph, second.hasBackup
	f.written, f.emptyRetentionRules = second.written, second.emptyRetentionRules
	f.own, f.watched = own, append(f.watched, own.namedFiles()...)
	return nil
}

// Watched returns the names and patterns of the files that the configuration consists of, including rules and secrets.
func (f *File) Watched() []string {
	patterns := slices.Clone(f.watched)
	for _, l := range f.globalRuleLists() {
		patterns = append(patterns, l.Patterns...)
	}
	return patterns
}

// namedFiles returns the path of the file, and the values of its keys that end in _file or _files, except for logs. Targets are
// under the key files, and are watched by their discovery.
func (s *source) namedFiles() (names []string) {
	if s.doc == nil {
		return []string{s.path}
	}
	var walk func(n *yaml.Node, isName bool)
	walk = func(n *yaml.Node, isName bool) {
		switch {
		case n.Kind == yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				key := strings.TrimSuffix(n.Content[i].Value, "s")
				walk(n.Content[i+1], strings.HasSuffix(key, "_file") && !strings.HasSuffix(key, "log_file"))
			}
		case n.Kind == yaml.SequenceNode:
			for _, item := range n.Content {
				walk(item, isName)
			}
		case isName && filepath.IsAbs(resolve(n).Value):
			names = append(names, resolve(n).Value)
		case isName && resolve(n).Value != "":
			names = append(names, filepath.Join(s.dir, resolve(n).Value))
		}
	}
	walk(s.doc, false)
	slices.Sort(names)
	return append(slices.Compact(names), s.path)
}
