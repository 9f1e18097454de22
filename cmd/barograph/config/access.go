package config

import (
	"fmt"
	"os"

	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
)

// Users returns the users of barograph.access, or nil if the file does not have that section or disables it.
func (f *File) Users() *access.Users { return f.users }

// LacksAccess reports whether the file has no users, and does not say that this is intended.
func (f *File) LacksAccess() bool { return f.Barograph.Access == nil }

func (r fileReader) access(f *File) (err error) {
	end := f.end()
	if err := r.scopes.Restore(f.Barograph.Access, end); err != nil {
		return fileError(f.own.path, err)
	}

	var reserved []string
	if f.Barograph.HA.Enabled {
		pairs := f.Barograph.HA.Options()
		pairs.EnsureDefaults()
		reserved = append(reserved, pairs.ReplicaLabel)
	}
	if f.users, err = f.Barograph.Access.Load(f.own.dir, reserved...); err != nil {
		return fileError(f.own.path, err)
	}
	if err := f.Barograph.Access.CheckEnd(end); err != nil {
		return fileError(f.own.path, err)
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
	if err := webconfig.Check(path); err != nil {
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
