package workload

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

const maxFileBytes = 64 << 20

// Read returns all rules and the distinct dashboard queries of the files in the folders. examples has label values for the
// variables of dashboards. skipped describes files without queries, and queries that are not PromQL, which may be meant for
// another data source.
func Read(folders []string, examples map[string]string) (queries []Query, skipped []string, err error) {
	paths, err := listFiles(folders)
	if err != nil {
		return nil, nil, err
	}

	promQL := parser.NewParser(parser.Options{})
	seen := map[Query]bool{}
	for _, path := range paths {
		found, err := readFile(path, examples)
		if err != nil {
			return nil, nil, yamlfile.In(path, err)
		}
		if len(found) == 0 {
			skipped = append(skipped, path+": it has no rule groups and no panels with queries")
		}

		for _, q := range found {
			unnamed := Query{Kind: q.Kind, Expr: q.Expr, Step: q.Step}
			if q.Kind != Rule && seen[unnamed] {
				continue
			}
			seen[unnamed] = true

			q.Name = filepath.Base(path) + ": " + q.Name
			if _, err := promQL.ParseExpr(q.Expr); err != nil {
				skipped = append(skipped, fmt.Sprintf("%s: %v", q.Name, err))
				continue
			}
			queries = append(queries, q)
		}
	}
	if len(queries) == 0 {
		return nil, skipped, errors.New("the files have no valid queries")
	}
	return queries, skipped, nil
}

func extension(path string) string { return strings.ToLower(filepath.Ext(path)) }

// listFiles returns the rule files and dashboards in the folders. It ignores hidden files, which editors and macOS leave behind.
func listFiles(folders []string) (paths []string, err error) {
	for _, folder := range folders {
		entries, err := os.ReadDir(folder)
		if err != nil {
			return nil, err
		}
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
			return e.IsDir() || strings.HasPrefix(e.Name(), ".") || !slices.Contains([]string{".json", ".yaml", ".yml", ".rules"}, extension(e.Name()))
		})
		if len(entries) == 0 {
			return nil, fmt.Errorf("%s has no rule files (.yaml, .yml, .rules) and no dashboards (.json)", folder)
		}
		for _, e := range entries {
			paths = append(paths, filepath.Join(folder, e.Name()))
		}
	}
	return paths, nil
}

func readFile(path string, examples map[string]string) ([]Query, error) {
	text, err := textfile.Read(path, maxFileBytes)
	if err != nil {
		return nil, err
	}
	if extension(path) == ".json" {
		return parseDashboard(text, examples)
	}
	return parseRules(text)
}
