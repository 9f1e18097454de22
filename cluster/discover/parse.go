package discover

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	yamlv2 "go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// maxTargetFile is the largest file of targets.
const maxTargetFile = 16 << 20

var errNoFile = errors.New("there is no such file")

// match returns the files that match a name or pattern. If there are none, the error says why, unless the pattern has
// wildcards and simply matches nothing. It is errNoFile for a name that does not exist.
func match(pattern string) ([]string, error) {
	if found, _ := filepath.Glob(pattern); len(found) > 0 { // An invalid pattern matches nothing.
		return found, nil
	}
	// Glob ignores errors, such as a directory that may not be read.
	var err error
	wildcards := strings.ContainsAny(pattern, "*?[")
	if wildcards {
		_, err = os.ReadDir(filepath.Dir(pattern))
	} else {
		_, err = os.Lstat(pattern)
	}
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case wildcards:
		return nil, nil
	}
	return nil, errNoFile
}

// document is a list of target groups, or the reason why it is invalid. A YAML file may have several.
type document struct {
	groups []*targetgroup.Group
	err    error
}

// parseTargets parses a target file, whose name decides the format. It returns an error for invalid syntax.
func parseTargets(path string, text []byte) (documents []document, err error) {
	if strings.EqualFold(filepath.Ext(path), ".json") {
		documents, err = parseJSON(text)
	} else {
		documents, err = parseYAML(text)
	}
	for i := range documents {
		d, source := &documents[i], path
		if i > 0 {
			source = fmt.Sprintf("%s:%d", path, i)
		}
		if d.err == nil {
			d.err = labelGroups(d.groups, path, source)
		}
		d.err = yamlfile.Lines(d.err)
	}
	return documents, err
}

func parseJSON(text []byte) ([]document, error) {
	var d document
	d.err = textfile.UnmarshalJSON(text, &d.groups)
	syntax, ok := errors.AsType[*textfile.SyntaxError](d.err)
	if !ok {
		return []document{d}, nil
	}
	if len(bytes.TrimSpace(text)) == 0 {
		syntax.Cause += "; a file without targets is written as []"
	}
	return nil, &yamlfile.Error{Line: syntax.Line, Column: syntax.Column, Text: syntax.Cause}
}

// parseYAML returns the documents that are not empty.
func parseYAML(text []byte) (documents []document, err error) {
	file, err := yamlfile.Parse(text)
	if err != nil {
		return nil, err
	}
	dec := yamlv2.NewDecoder(bytes.NewReader(text))
	dec.SetStrict(true)
	for len(documents) < len(file.Documents) {
		var d document
		if d.err = dec.Decode(&d.groups); errors.Is(d.err, io.EOF) {
			break
		}
		if d.groups != nil || d.err != nil {
			documents = append(documents, d)
		}
	}
	return documents, nil
}

// labelGroups sets the source and the meta label of each group.
func labelGroups(groups []*targetgroup.Group, path, source string) error {
	for i, g := range groups {
		if g == nil {
			return fmt.Errorf("entry %d is empty", i+1)
		}
		g.Source = fmt.Sprintf("%s:%d", source, i)
		if g.Labels == nil {
			g.Labels = model.LabelSet{}
		}
		g.Labels[model.MetaLabelPrefix+"filepath"] = model.LabelValue(path)
	}
	return nil
}

// checkEncoding returns a warning if a target file that was parsed is not UTF-8. The JSON decoder accepts such files.
func checkEncoding(path string, text []byte) error {
	line := 0
	for l := range bytes.Lines(text) {
		if line++; !utf8.Valid(l) {
			return yamlfile.In(path, &yamlfile.Error{Line: line, Text: "the file is not UTF-8 (it may be Windows-1252), " +
				"so characters such as ü are replaced by U+FFFD in labels; save it as UTF-8"})
		}
	}
	return nil
}
