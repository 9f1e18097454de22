package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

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

// anchors returns the anchors that GitHub gives to the headings of a page, and those that the page sets itself.
func anchors(text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		all[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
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

// The index has a link to each page of the manual.
func TestDocsOfIndex(t *testing.T) {
	testenv.NoRace(t)
	pages := manual(t)
	for path := range pages {
		page, inDocs := strings.CutPrefix(path, "docs/")
		if inDocs && page != "README.md" && !strings.HasPrefix(page, "internals/formats/") && !strings.HasPrefix(page, "internals/decisions/") {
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
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || len(d.Name()) > 2 && d.Name()[0] == '.'):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	}))
	return files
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
