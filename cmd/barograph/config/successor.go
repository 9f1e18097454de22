package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"

	commonconfig "github.com/prometheus/common/config"
	"go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/cmd/barograph/access"
	"github.com/barograph-db/barograph/storage/textfile"
)

// OpenOnPurpose is the advice for a node that has had users, and whose file lacks them.
const OpenOnPurpose = "set barograph.access.enabled to false, as in `access: {enabled: false}`, to open the node on purpose"

// CheckSuccessor returns an error if a reload would widen rights because the next file lacks something, as it does while
// it is being rewritten. hadUsers says whether the node has had users since it was last opened on purpose.
func (f *File) CheckSuccessor(next *File, hadUsers bool) error {
	if hadUsers && next.LacksAccess() {
		return errors.New("this node has had users, but the file has no barograph.access; restore the section, or " + OpenOnPurpose)
	}
	if next.users == nil {
		return nil
	}
	isPrefix := len(next.own.text) < len(f.own.text) && bytes.HasPrefix(f.own.text, next.own.text)
	unfinished := !finished.Match(next.own.text)
	for _, name := range access.ChangedScopes(f.users, next.users) {
		lifted := next.Barograph.Access.AllowsAll(name) && !f.Barograph.Access.AllowsAll(name)
		if isPrefix || !lifted && access.LostMatchers(f.users, next.users, name) && unfinished && finalUser(next.own.text) == name {
			return fmt.Errorf("the file seems to be cut off, which changes the scope of user %q; "+
				"if that is intended, end the file with a comment that is not indented", name)
		}
	}
	return nil
}

// confirmedEnd matches a last line that shows a file to be whole: the comment "# end", or an entry in flow style. A start has no
// previous file to compare with, so any other comment may be a line of a scope that was commented out.
var confirmedEnd = regexp.MustCompile(`(?i)(?:^|\n)(?:# *end| *- *\{.*)\s*$`)

// end says where the file with the users ends.
func (f *File) end() access.FileEnd {
	text := f.own.text
	if f.LacksAccess() || confirmedEnd.Match(text) {
		return access.FileEnd{}
	}
	return access.FileEnd{User: finalUser(text), MidLine: !bytes.HasSuffix(text, []byte("\n"))}
}

// finished matches a last line after which a user's entry does not go on: an unindented comment, or an entry in flow style.
var finished = regexp.MustCompile(`(?:^|\n)(?:#| *- *\{).*\s*$`)

// finalUser returns the name of the user whose entry is the last thing in a file, if there is one.
func finalUser(text []byte) string {
	var root yaml.MapSlice
	if yaml.Unmarshal(text, &root) != nil {
		return ""
	}
	last := func(mapping any, key string) any {
		if m, _ := mapping.(yaml.MapSlice); len(m) > 0 && m[len(m)-1].Key == key {
			return m[len(m)-1].Value
		}
		return nil
	}
	section := last(last(root, "barograph"), "access")
	if last(section, "anonymous") != nil {
		return access.Anonymous
	}
	if users, _ := last(section, "users").([]any); len(users) > 0 {
		user, _ := users[len(users)-1].(yaml.MapSlice)
		for _, item := range user {
			if item.Key == "name" {
				return fmt.Sprint(item.Value)
			}
		}
	}
	return ""
}

// CheckUnattended returns an error if a reload would apply a file that has become empty, widen the scope of a user, or let everyone
// in. Nobody has asked for an automatic reload, so the change may be an accident, or a file that is still being written.
func (f *File) CheckUnattended(next *File) error {
	const advice = "; if that is intended, send SIGHUP, POST /-/reload or restart the node"
	if path := f.emptied(next); path != "" {
		return fmt.Errorf("an automatic reload does not apply %s, which has become empty%s", path, advice)
	}
	if f.users != nil && next.users == nil {
		return errors.New("an automatic reload does not turn off access control" + advice)
	}
	for _, name := range access.ChangedScopes(f.users, next.users) {
		if !access.KeepsMatchers(f.users, next.users, name) {
			return fmt.Errorf("an automatic reload does not remove the scope of user %q, or a part of it%s", name, advice)
		}
	}
	return nil
}

// emptied returns the path of a file that had something in it, and has nothing in its successor. It returns "" if there is none.
func (f *File) emptied(next *File) string {
	switch {
	case next.main.empty && !f.main.empty:
		return f.main.path
	case next.own.empty && !f.own.empty:
		return f.own.path
	}
	for path, empty := range next.jobFiles {
		if wasEmpty, known := f.jobFiles[path]; empty && known && !wasEmpty {
			return path
		}
	}
	for _, file := range f.rules { // An empty list of groups is deliberate.
		if len(file.Groups) > 0 && hasNoKeys(file.Path) {
			return file.Path
		}
	}
	return ""
}

// findJobFiles returns the files of scrape_config_files, and whether each has nothing but comments.
func (f *File) findJobFiles() map[string]bool {
	files := map[string]bool{}
	for _, pattern := range f.ScrapeConfigFiles {
		paths, _ := filepath.Glob(commonconfig.JoinDir(f.dir, pattern)) // Parsing the jobs reports these errors.
		for _, path := range paths {
			files[path] = hasNoKeys(path)
		}
	}
	return files
}

// hasNoKeys reports whether a YAML file has nothing but comments.
func hasNoKeys(path string) bool {
	text, err := textfile.Read(path, maxFileBytes)
	if err != nil {
		return false
	}

	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var keys map[string]any
		if err := documents.Decode(&keys); err != nil || len(keys) > 0 {
			return errors.Is(err, io.EOF)
		}
	}
}
