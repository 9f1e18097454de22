package access

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	scopesFile     = "scopes"
	scopesVersion  = 1
	maxScopesBytes = 128 << 20
)

// recordedScope is what restricts a user to some series.
type recordedScope struct {
	Labels      map[string]string `json:"labels,omitempty"`
	Match       *string           `json:"match,omitempty"`
	Tenants     []string          `json:"tenants,omitempty"`
	TenantLabel string            `json:"tenant_label,omitempty"`
}

// scope returns the key scope, or nil if the user had only tenants.
func (r recordedScope) scope() *ScopeSettings {
	if r.Labels == nil && r.Match == nil {
		return nil
	}
	return &ScopeSettings{Labels: r.Labels, Match: r.Match}
}

// restriction points to the keys that restrict a user, who may be the anonymous one.
type restriction struct {
	name    string
	scope   **ScopeSettings
	tenants *[]string
}

// restrictions returns those of all users. s may be nil.
func (s *Settings) restrictions() (all []restriction) {
	if s == nil {
		return nil
	}
	for i := range s.Users {
		u := &s.Users[i]
		all = append(all, restriction{u.Name, &u.Scope, &u.Tenants})
	}
	if a := s.Anonymous; a != nil {
		all = append(all, restriction{Anonymous, &a.Scope, &a.Tenants})
	}
	return all
}

// lacksScope reports whether the user's entry leaves out a recorded scope.
func (u restriction) lacksScope(r recordedScope) bool {
	replacedByTenants := *u.tenants != nil && r.Tenants == nil
	return *u.scope == nil && r.scope() != nil && !replacedByTenants
}

// lacksTenants reports whether the user's entry leaves out recorded tenants, and its scope neither lifts them nor sets their label.
func (u restriction) lacksTenants(r recordedScope) bool {
	if *u.tenants != nil || r.Tenants == nil {
		return false
	}
	scope := *u.scope
	return scope == nil || !scope.isAll() && scope.Labels[r.TenantLabel] == ""
}

// Scopes is the record of each user's scope in a data directory. It includes users who were removed, since a file that is cut off
// may lack a whole user at one start, and only the scope at the next. Its methods must not be called concurrently.
type Scopes struct {
	fs     vfs.FS
	path   string
	byUser map[string]recordedScope
	// written has the users whose scope in force is the one in the file. A reload may remove it, subject to its own checks.
	written map[string]bool
	saved   []byte // the contents of the file
	damage  error
}

// LoadScopes reads the record of a data directory. If it is damaged, Restore reports that.
func LoadScopes(fs vfs.FS, dir string) *Scopes {
	r := &Scopes{fs: fs, path: fs.PathJoin(dir, scopesFile), byUser: map[string]recordedScope{}}
	text, err := durable.Read(fs, r.path, maxScopesBytes)
	var byUser map[string]recordedScope
	if err == nil {
		err = durable.DecodeChecked(text, scopesVersion, &byUser)
	}

	if err == nil {
		maps.Copy(r.byUser, byUser)
	} else if !errors.Is(err, os.ErrNotExist) {
		r.damage = err
	}
	r.saved = durable.EncodeChecked(scopesVersion, r.byUser)
	return r
}

// Restore gives the users whose scope or tenants are missing, or cut off by the end of the file, the recorded ones. It must be
// called before s.Load. Both r and s may be nil.
func (r *Scopes) Restore(s *Settings, end FileEnd) error {
	if r == nil || s.Disabled() {
		return nil
	}
	for _, u := range s.restrictions() {
		if r.damage != nil && *u.scope == nil && *u.tenants == nil {
			return fmt.Errorf("barograph.access: user %q has no scope, and the recorded scopes in %s can't be read (%w); "+
				"check that every user has the intended scope, and delete that file", u.name, r.path, r.damage)
		}
		recorded, ok := r.byUser[u.name]
		if !ok || r.written[u.name] {
			continue
		}

		restoreScope := u.lacksScope(recorded) || end.cutsScope(u, recorded)
		restoreTenants := u.lacksTenants(recorded) || end.cutsTenant(u, recorded)
		if !restoreScope && !restoreTenants {
			continue
		}

		if restoreScope {
			*u.scope = recorded.scope()
		}
		if restoreTenants {
			*u.tenants = recorded.Tenants
		}
		if s.TenantLabel == "" {
			s.TenantLabel = recorded.TenantLabel
		}
		s.restored = append(s.restored, u.name)
	}
	return nil
}

// Set notes the scopes of settings that have come into force. s may be nil.
func (r *Scopes) Set(s *Settings) {
	r.written = map[string]bool{}
	if s == nil || s.Disabled() {
		return
	}
	if r.damage != nil {
		r.damage, r.saved = nil, nil
	}

	for _, u := range s.restrictions() {
		var now recordedScope
		if scope := *u.scope; scope != nil {
			now.Labels, now.Match = scope.Labels, scope.Match
		}
		if *u.tenants != nil {
			now.Tenants, now.TenantLabel = *u.tenants, s.TenantLabel
		}

		if now.scope() == nil && now.Tenants == nil {
			delete(r.byUser, u.name)
		} else {
			r.byUser[u.name] = now
		}
		r.written[u.name] = !slices.Contains(s.restored, u.name)
	}
}

// Save writes the record, if it has changed. The caller must hold the lock of the data directory.
func (r *Scopes) Save() error {
	text := durable.EncodeChecked(scopesVersion, r.byUser)
	if bytes.Equal(text, r.saved) {
		return nil
	}
	if err := durable.Replace(r.fs, r.path, text); err != nil {
		r.saved = nil
		return err
	}
	r.saved = text
	return nil
}

// Restored returns the names of the users whose scope is only recorded. s may be nil.
func (s *Settings) Restored() []string {
	if s == nil {
		return nil
	}
	return s.restored
}

// AllowsAll reports whether a user has scope: all. s may be nil.
func (s *Settings) AllowsAll(name string) bool {
	return slices.ContainsFunc(s.restrictions(), func(u restriction) bool { return u.name == name && (*u.scope).isAll() })
}

// explain adds the origin of a restored scope to an error in a user's entry.
func (s *Settings) explain(name string, err error) error {
	if slices.Contains(s.restored, name) {
		return fmt.Errorf("%w (its scope is missing or cut off, so the recorded one applies; `scope: all` lifts it)", err)
	}
	return err
}
