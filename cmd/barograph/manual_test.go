package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// manual returns the pages in the root of the repository and below docs, by their path from that root.
func manual(t *testing.T) map[string]string {
	t.Helper()
	root, pages := os.DirFS("../.."), map[string]string{}
	read := func(path string) {
		text, err := fs.ReadFile(root, path)
		require.NoError(t, err)
		pages[path] = string(text)
	}
	read("README.md")
	read("CHANGELOG.md")
	read("CONTRIBUTING.md")
	read("SECURITY.md")
	require.NoError(t, fs.WalkDir(root, "docs", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(path, ".md") {
			read(path)
		}
		return err
	}))
	return pages
}

var (
	fencedBlock = regexp.MustCompile("(?ms)^```.*?^```")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	markedLink  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	ownAnchor   = regexp.MustCompile(`<a id="([^"]+)">`)
	noAnchor    = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchorOf returns the anchor that GitHub gives to a heading.
func anchorOf(title string) string {
	return strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

// anchors returns the anchors of the headings of a page, and those that the page sets itself.
func anchors(text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		all[anchorOf(m[1])] = true
	}
	for _, m := range ownAnchor.FindAllStringSubmatch(text, -1) {
		all[m[1]] = true
	}
	return all
}

// Each link in the manual to another page or to a file has a target.
func TestDocsOfLinks(t *testing.T) {
	testenv.NoRace(t)
	pages := manual(t)
	links, dead := 0, []string{}
	for path, text := range pages {
		for _, m := range markedLink.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			links++
			file, anchor, _ := strings.Cut(m[1], "#")
			to := path
			if file != "" {
				to = filepath.Join(filepath.Dir(path), file)
			}
			if _, err := os.Stat(filepath.Join("../..", to)); err != nil || anchor != "" && !anchors(pages[to])[anchor] {
				dead = append(dead, path+" -> "+m[1])
			}
		}
	}
	require.Empty(t, dead)
	require.Greater(t, links, 100)
}

// The index has a link to each page of the manual, and is the only page that is not in a folder.
func TestDocsOfIndex(t *testing.T) {
	testenv.NoRace(t)
	pages := manual(t)
	for path := range pages {
		page, inDocs := strings.CutPrefix(path, "docs/")
		if !inDocs || page == "README.md" {
			continue
		}

		require.Contains(t, page, "/", "%s belongs in one of the folders of the manual", path)
		if !strings.HasPrefix(page, "internals/formats/") && !strings.HasPrefix(page, "internals/decisions/") {
			require.True(t, strings.Contains(pages["docs/README.md"], "]("+page+")"), "docs/README.md lacks %s", page)
		}
	}
}

// Each error ID that the code spells out has an anchor. Package ingest checks those that it composes.
func TestDocsOfErrorIDs(t *testing.T) {
	testenv.NoRace(t)
	known := anchors(manual(t)["docs/reference/errors.md"])
	id := regexp.MustCompile(`\((err-barograph-[a-z-]*[a-z])\)|Unavailable\(w, "([a-z]+)"`)
	found := 0
	for path, text := range source(t) {
		for _, m := range id.FindAllStringSubmatch(text, -1) {
			found++
			require.True(t, known[m[1]] || known["err-barograph-"+m[2]], "%s: %s", path, m[0])
		}
	}
	require.Greater(t, found, 5)
}

// source returns all Go code except for tests, by path.
func source(t *testing.T) map[string]string {
	t.Helper()
	return repositoryFiles(t, func(path string) bool {
		return strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
	})
}

// repositoryFiles returns the contents of the selected files by path. It leaves out hidden folders and installed modules.
func repositoryFiles(t *testing.T, selected func(path string) bool) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || len(d.Name()) > 2 && d.Name()[0] == '.'):
			return filepath.SkipDir
		case d.IsDir() || !selected(path):
			return nil
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	}))
	return files
}

// pageReference matches the path of a page with what may surround it. Its groups are the title of a section, as in
// `"Scale" in PATH`, whatever precedes the path in the same word, the path, and an anchor.
var pageReference = regexp.MustCompile(`(?:"([^"\\\n]+)\\?" in )?([\w.:/-]*)\b(docs/[\w/.-]+\.md)(?:#([\w-]+))?`)

// pageReferences returns the references to the manual in a text: those whose page and section exist, and the others.
func pageReferences(text string, pages map[string]string) (valid, dead []string) {
	for line := range strings.Lines(text) {
		if !strings.Contains(line, ".md") { // The expression is too slow for all sources.
			continue
		}
		for _, m := range pageReference.FindAllStringSubmatch(line, -1) {
			reference, title, prefix, path, anchor := m[0], m[1], m[2], m[3], m[4]
			if strings.Contains(prefix, "://") { // It is a page of another project.
				continue
			}

			page, exists := pages[path]
			sections := anchors(page)
			hasSections := (title == "" || sections[anchorOf(title)]) && (anchor == "" || sections[anchor])
			if exists && hasSections {
				valid = append(valid, reference)
			} else {
				dead = append(dead, reference)
			}
		}
	}
	return valid, dead
}

// Each page and section exists that the product names in a message, the web UI, the chart, a dashboard or a comment.
func TestDocsOfPrintedLinks(t *testing.T) {
	testenv.NoRace(t)
	pages := manual(t)
	extensions := []string{".go", ".ts", ".tsx", ".yaml", ".yml", ".json", ".tpl", ".tmpl", ".txt", ".html"}
	files := repositoryFiles(t, func(path string) bool {
		path = strings.TrimPrefix(filepath.ToSlash(path), "../../")
		isBuilt := strings.HasPrefix(path, "bin/")
		inventsPages := strings.HasPrefix(path, "cmd/runtests/") && strings.HasSuffix(path, "_test.go")
		return slices.Contains(extensions, filepath.Ext(path)) && !strings.Contains(path, "/testdata/") && !isBuilt && !inventsPages
	})

	found := 0
	for path, text := range files {
		valid, dead := pageReferences(text, pages)
		assert.Empty(t, dead, path)
		found += len(valid)
	}
	require.Greater(t, found, 50)
}

func TestPageReferences(t *testing.T) {
	testenv.NoRace(t)
	const folder = "docs/" // The wrong paths below are joined, so that TestDocsOfPrintedLinks does not find them.
	const page = folder + "operations/pods.md"
	pages := map[string]string{page: "# Pods\n\n## Upgrade from 0.8.0\n"}

	for name, c := range map[string]struct {
		text        string
		valid, dead int
	}{
		"page":            {text: "See " + page + ".", valid: 1},
		"relative path":   {text: "../../" + page, valid: 1},
		"anchor":          {text: page + "#upgrade-from-080", valid: 1},
		"title":           {text: `see "Upgrade from 0.8.0" in ` + page, valid: 1},
		"another project": {text: "https://example.org/" + folder + "pods.md"},
		"moved page":      {text: "See " + folder + "pods.md.", dead: 1},
		"wrong anchor":    {text: page + "#scale", dead: 1},
		"wrong title":     {text: `see "Scale" in ` + page, dead: 1},
		"escaped title":   {text: `fail "see \"Scale\" in ` + page + `"`, dead: 1},
	} {
		valid, dead := pageReferences(c.text, pages)
		assert.Len(t, valid, c.valid, name)
		assert.Len(t, dead, c.dead, name)
	}
}

// Each page that a comment or a message names exists, and so does each message that a page quotes.
func TestDocsAndCode(t *testing.T) {
	testenv.NoRace(t)
	named := regexp.MustCompile(`\bdocs/[a-z0-9/-]+(?:\.md|/\d{4})\b`)
	found, missing, all := 0, []string{}, strings.Builder{}
	for path, text := range source(t) {
		all.WriteString(text)
		for _, name := range named.FindAllString(text, -1) {
			found++
			if files, _ := filepath.Glob(filepath.Join("../..", name) + "*"); len(files) == 0 { // A decision may be named by its number.
				missing = append(missing, path+": "+name)
			}
		}
	}
	require.Greater(t, found, 20)
	sentence := regexp.MustCompile("`([A-Z][a-z]+(?: [a-zA-Z-]+){2,}[^`\n]*)`")
	quoted := 0
	for path, text := range manual(t) {
		for _, m := range sentence.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
			if quoted++; !strings.Contains(all.String(), m[1]) {
				missing = append(missing, path+": "+m[1])
			}
		}
	}
	require.Positive(t, quoted)
	require.Empty(t, missing)
}

// Each package and file of the code that the manual names is there; those of a node may be named without their first folders.
func TestDocsOfPaths(t *testing.T) {
	testenv.NoRace(t)
	named := regexp.MustCompile("`(?:cmd/barograph/)?((?:bench|cluster|cmd|ingest|node|querier|ruler|storage)/[a-z0-9_/]+(?:\\.go)?)`")
	found, missing := 0, []string{}
	for path, text := range manual(t) {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			found++
			_, err := os.Stat(filepath.Join("../..", m[1]))
			if _, inNode := os.Stat(m[1]); err != nil && inNode != nil {
				missing = append(missing, path+": "+m[1])
			}
		}
	}
	require.Greater(t, found, 50)
	require.Empty(t, missing)
}

// keysOf adds the keys of a configuration file by their paths.
func keysOf(typ reflect.Type, prefix string, all map[string]bool) {
	for f := range typ.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if option == "inline" && f.Type.Kind() == reflect.Struct {
			keysOf(f.Type, prefix, all)
		}
		if name == "" {
			continue
		}
		if f.Type.Kind() == reflect.Pointer {
			f.Type = f.Type.Elem()
		}
		if all[prefix+name] = true; f.Type.Kind() == reflect.Struct {
			keysOf(f.Type, prefix+name+".", all)
		}
	}
}

// Metrics, flags and keys that the manual names are there, under that name.
func TestDocsOfNames(t *testing.T) {
	testenv.NoRace(t)
	pages := manual(t)
	metrics := pages["docs/reference/metrics.md"]
	_, commands := newApp(cli.Streams{Out: io.Discard, Err: io.Discard}, promflags.Translation{})
	flags := map[string]bool{}
	for _, f := range commands[0].clause.Model().Flags {
		flags["--"+f.Name] = true
	}
	for _, m := range regexp.MustCompile("(?m)^\\| (`--.*`) \\| [^|]*\\|$").FindAllStringSubmatch(pages["docs/reference/configuration.md"], -1) {
		for name := range strings.SplitSeq(m[1], ", ") { // The list of Prometheus' flags that have another name, or none.
			flags[strings.Trim(name, "`")] = true
		}
	}
	flags["--push.enable-utf8-names"] = true // a Pushgateway's flag
	metric := regexp.MustCompile(`\bbarograph_[a-z0-9_]+\b`)
	flag := regexp.MustCompile(`--(?:cluster|node|push|query|rules|storage|web)\.[a-z0-9.-]*[a-z]`)
	keys := map[string]bool{}
	keysOf(reflect.TypeFor[config.File](), "", keys)
	key := regexp.MustCompile("`(barograph\\.[a-z_]+(?:\\.[a-z_]+)?)`")
	unknown := []string{}
	for path, text := range pages {
		for _, name := range metric.FindAllString(text, -1) {
			if !strings.Contains(metrics, "`"+name+"`") {
				name = strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_count"), "_sum")
			}
			if !strings.Contains(metrics, "| `"+name+"` |") {
				unknown = append(unknown, path+": "+name)
			}
		}
		for _, name := range flag.FindAllString(text, -1) {
			if !flags[name] {
				unknown = append(unknown, path+": "+name)
			}
		}
		for _, m := range key.FindAllStringSubmatch(text, -1) {
			if !keys[m[1]] {
				unknown = append(unknown, path+": "+m[1])
			}
		}
	}
	require.Empty(t, unknown)
}

// The manual has all names that nodes and disks share: those of messages and states on the pages about formats, and
// those of files in the description of the data directory.
func TestDocsOfSharedNames(t *testing.T) {
	testenv.NoRace(t)
	pages := manual(t)
	formats := ""
	for path, text := range pages {
		if strings.HasPrefix(path, "docs/internals/formats/") {
			formats += text
		}
	}
	text, err := os.ReadFile("node/testdata/names.txt")
	require.NoError(t, err)
	lines, missing := strings.Split(strings.TrimSpace(string(text)), "\n"), []string{}
	require.Greater(t, len(lines), 50)
	page := formats
	for _, line := range lines {
		name := line
		switch {
		case line == "":
			continue
		case strings.HasPrefix(line, "# files"):
			page = pages["docs/reference/storage.md"]
			continue
		case line[0] == '#':
			continue
		case page != formats: // For a folder its name is enough, and for a temporary file the name of the file that it replaces.
			name, _, _ = strings.Cut(strings.TrimSuffix(line, ".new"), "/")
		}
		if !strings.Contains(page, "`"+name+"`") && !strings.Contains(page, "`"+name+"/`") {
			missing = append(missing, line)
		}
	}
	require.Empty(t, missing)
}
