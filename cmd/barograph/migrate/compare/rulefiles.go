package compare

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

const (
	// maxRuleFileBytes leaves room for all PrometheusRules of a large cluster in one file.
	maxRuleFileBytes  = 64 << 20
	maxDirectoryDepth = 16
)

// ruleExtensions are those of the files that are read in a directory.
var ruleExtensions = []string{".json", ".rules", ".yaml", ".yml"}

// ReadRules returns the queries of a rule file, of the files in a directory, or of those that match a glob.
//
// It takes only names and expressions, from groups at any depth. So it also reads the files of vmalert, Thanos and mimirtool, and
// Kubernetes objects such as PrometheusRule and ConfigMap. A path without any rules yields a query that is skipped.
func ReadRules(path string) ([]Query, error) {
	files, err := ruleFiles(path)
	if err != nil {
		return nil, err
	}

	var all []Query
	for _, file := range files {
		queries, err := readRuleFile(file)
		if err != nil {
			return nil, err
		}
		all = append(all, queries...)
	}
	if len(all) == 0 {
		return []Query{{Where: path, Skipped: "there are no rules"}}, nil
	}
	return all, nil
}

func ruleFiles(path string) ([]string, error) {
	roots := []string{path}
	if _, err := os.Stat(path); err != nil {
		if roots, _ = filepath.Glob(path); len(roots) == 0 { // A bad pattern is a name that does not exist.
			return nil, err
		}
	}

	var files []string
	for _, root := range roots {
		if info, err := os.Stat(root); err != nil || !info.IsDir() {
			files = append(files, root)
			continue
		}
		found, err := filesBelow(root, maxDirectoryDepth)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	return files, nil
}

// filesBelow returns the files in a directory that may have rules. It follows symbolic links.
func filesBelow(dir string, depth int) (files []string, _ error) {
	if depth == 0 {
		return nil, fmt.Errorf("%s: the directories are nested too deeply; is there a loop of links?", dir)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path)
		switch {
		case strings.HasPrefix(entry.Name(), "."): // That includes the second copy of each file in a mounted ConfigMap.
		case err == nil && info.IsDir():
			below, err := filesBelow(path, depth-1)
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
		case slices.Contains(ruleExtensions, strings.ToLower(filepath.Ext(path))):
			files = append(files, path)
		}
	}
	return files, nil
}

func readRuleFile(path string) (all []Query, _ error) {
	text, err := textfile.Read(path, maxRuleFileBytes)
	if err != nil {
		return nil, err
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = appendRules(all, path, document)
	}
}

// appendRules appends the rules of all groups in a part of a document.
func appendRules(dst []Query, path string, part any) []Query {
	if list, ok := part.([]any); ok {
		for _, item := range list {
			dst = appendRules(dst, path, item)
		}
		return dst
	}

	// A ConfigMap has its files as strings.
	if text, ok := part.(string); ok {
		var file map[string]any
		if strings.Contains(text, "groups") && yaml.Unmarshal([]byte(text), &file) == nil {
			return appendRules(dst, path, file["groups"])
		}
		return dst
	}

	fields := fieldsOf(part)
	rules, hasRules := fields["rules"].([]any)
	if !hasRules {
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			dst = appendRules(dst, path, fields[key])
		}
		return dst
	}

	language := cmp.Or(scalarText(fields["type"]), "prometheus")
	for _, item := range rules {
		rule := fieldsOf(item)
		alert, record := scalarText(rule["alert"]), scalarText(rule["record"])
		q := Query{Where: path + ": rule " + cmp.Or(alert, record, "without a name"), Text: strings.TrimSpace(scalarText(rule["expr"])), Alert: alert != ""}
		switch {
		case alert+record+q.Text == "": // Other kinds of files have rules too.
			dst = appendRules(dst, path, item)
			continue
		case q.Text == "":
			q.Skipped = "the rule has no expr"
		case language != "prometheus":
			q.Skipped = fmt.Sprintf("its group has the type %q, and Barograph evaluates only PromQL", language)
		}
		dst = append(dst, q)
	}
	return dst
}

// fieldsOf returns the fields of a mapping, or nil for anything else.
func fieldsOf(part any) map[string]any {
	// This is the type of a mapping with a key that is no string, such as a namespace called 2024.
	if mixed, ok := part.(map[any]any); ok {
		fields := map[string]any{}
		for key, value := range mixed {
			fields[fmt.Sprint(key)] = value
		}
		return fields
	}
	fields, _ := part.(map[string]any)
	return fields
}

func scalarText(value any) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}
