package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"

	commonconfig "github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// CheckSuccessor returns an error if a reload would widen rights because the next file lacks something, as it does while
// it is being rewritten. hadUsers says whether the node has had users since it was last opened on purpose.
func (f *File) CheckSuccessor(next *File, hadUsers bool) error {
	if hadUsers && next.LacksAccess() {
		return errors.New("this node has had users, but the file has no barograph.access; restore the section, or " + access.OpenOnPurpose)
	}
	if next.users == nil {
		return nil
	}
	isPrefix := len(next.own.text) < len(f.own.text) && bytes.HasPrefix(f.own.text, next.own.text)
	unfinished := !finished.Match(next.own.text)
	for _, name := range access.ChangedScopes(f.users, next.users) {
		lifted := next.Barograph.Access.AllowsAll(name) && !f.Barograph.Access.AllowsAll(name)
		if isPrefix || !lifted && access.LostMatchers(f.users, next.users, name) && unfinished && next.own.finalUser() == name {
			return fmt.Errorf("the file seems to be cut off, which changes the scope of user %q; "+
				"if that is intended, end the file with a comment that is not indented", name)
		}
	}
	return nil
}

// confirmedEnd matches the last line "# end", which shows a file to be whole. A start has no previous file to compare with, so any
// other comment may be a line of a scope that was commented out.
var confirmedEnd = regexp.MustCompile(`(?i)(?:^|\n)# *end\s*$`)

// end says where the file with the users ends.
func (f *File) end() access.FileEnd {
	text := f.own.text
	if f.LacksAccess() || confirmedEnd.Match(text) {
		return access.FileEnd{}
	}
	return access.FileEnd{User: f.own.finalUser(), MidLine: !bytes.HasSuffix(text, []byte("\n"))}
}

// finished matches an unindented comment as the last line, after which a user's entry does not go on.
var finished = regexp.MustCompile(`(?:^|\n)#.*\s*$`)

// finalUser returns the name of the user whose entry is the last thing in the file, if more of it could follow. An entry in flow
// style would be invalid without its end.
func (s *source) finalUser() string {
	section := lastValue(lastValue(s.doc, ownKey), "access")
	if isBlockMapping(lastValue(section, "anonymous")) {
		return access.Anonymous
	}

	users := lastValue(section, "users")
	if users == nil || len(users.Content) == 0 {
		return ""
	}
	var user struct{ Name string }
	if entry := users.Content[len(users.Content)-1]; isBlockMapping(entry) {
		_ = entry.Decode(&user) // It was decoded before.
	}
	return user.Name
}

// lastValue returns the value of a key that is the last one of a block mapping, and otherwise nil.
func lastValue(mapping *yaml.Node, key string) *yaml.Node {
	if !isBlockMapping(mapping) || mapping.Content[len(mapping.Content)-2].Value != key {
		return nil
	}
	return mapping.Content[len(mapping.Content)-1]
}

func isBlockMapping(n *yaml.Node) bool {
	return n != nil && n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle == 0 && len(n.Content) > 0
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
