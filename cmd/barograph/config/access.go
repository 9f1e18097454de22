package config

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/cmd/barograph/access"
)

// Users returns the users of barograph.access, or nil if the file does not have that section or disables it.
func (f *File) Users() *access.Users { return f.users }

// Empty reports whether there is a file, but it has no keys.
func (f *File) Empty() bool { return f.empty }

// LacksAccess reports whether the file has no users, and does not say that this is intended.
func (f *File) LacksAccess() bool { return f.Barograph.Access == nil }

// OpenOnPurpose is the advice for a node that has had users, and whose file lacks them.
const OpenOnPurpose = "set barograph.access.enabled to false, as in `access: {enabled: false}`, to open the node on purpose"

// CheckSuccessor returns an error if a reload would widen rights because the next file lacks something, as it does while
// it is being rewritten. hadUsers says whether the node has had users since it was last opened on purpose.
func (f *File) CheckSuccessor(next *File, hadUsers bool) error {
	if hadUsers && next.LacksAccess() {
		return errors.New("this node has had users, but the file has no barograph.access; restore the section, or " + OpenOnPurpose)
	}
	if next.users != nil && len(next.text) < len(f.text) && bytes.HasPrefix(f.text, next.text) {
		if names := access.ChangedScopes(f.users, next.users); len(names) > 0 {
			return fmt.Errorf("the file seems to be cut off: it is the beginning of the previous one, and changes the scope of user %q; "+
				"if that is intended, add a comment at its end", names[0])
		}
	}
	return nil
}

func (fileReader) access(f *File, path string) (err error) {
	var reserved []string
	if f.Barograph.HA.Enabled {
		pairs := f.Barograph.HA.Options()
		pairs.EnsureDefaults()
		reserved = append(reserved, pairs.ReplicaLabel)
	}
	if f.users, err = f.Barograph.Access.Load(f.dir, reserved...); err != nil {
		return fileError(path, err)
	}
	return nil
}

// checkAccess returns warnings about the files that barograph.access.jwt names.
func (f *File) checkAccess() []string {
	if s := f.users.JWT(); s != nil {
		return missingFiles("barograph.access.jwt", &s.HTTPClient)
	}
	return nil
}

// HasUsers reports whether the web configuration file has basic_auth_users at present.
func (w *WebFlags) HasUsers() bool {
	text, err := os.ReadFile(w.ConfigFile)
	var c web.Config
	return err == nil && yaml.Unmarshal(text, &c) == nil && len(c.Users) > 0 // web.Validate reports errors.
}

// CheckWebConfig returns an error if the web configuration file at path is invalid, or conflicts with f. The path may be empty.
func (f *File) CheckWebConfig(path string) error {
	if err := checkWebConfig(path); err != nil {
		return err
	}
	return f.checkWebUsers(&WebFlags{ConfigFile: path})
}

// checkWebUsers rejects two lists of users. Those of the web configuration are checked first, so no token would get through.
func (f *File) checkWebUsers(w *WebFlags) error {
	if f.users != nil && w.HasUsers() {
		return fmt.Errorf("barograph.access can't be combined with basic_auth_users in %s; move those users to barograph.access.users, where their password hashes keep working", w.ConfigFile)
	}
	return nil
}
