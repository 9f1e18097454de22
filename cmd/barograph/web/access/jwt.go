package access

import (
	"errors"
	"fmt"
	"net/http"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// JWTSection is barograph.access.jwt. It is kept as it was written, since it has Prometheus' HTTP client settings, which need
// their own decoder.
type JWTSection struct{ node *yaml.Node }

// UnmarshalYAML keeps the node, with its aliases expanded.
func (s *JWTSection) UnmarshalYAML(n *yaml.Node) (err error) {
	s.node, err = yamlfile.Expand(n)
	return err
}

// MarshalYAML returns the section without its secrets.
func (s *JWTSection) MarshalYAML() (any, error) { return yamlfile.Redact(s.node), nil }

func (u *Users) loadJWT(section *JWTSection, dir string) error {
	if section.node.Kind != yaml.MappingNode {
		return yamlfile.At(section.node, "barograph.access.jwt must be a mapping (key: value)")
	}
	s := &oidc.Settings{}
	if err := yamlfile.Strict(section.node, s); err != nil {
		return err
	}
	if err := s.Validate(u.lookup); err != nil {
		return yamlfile.At(section.node, "barograph.access.jwt: %s", err)
	}
	s.HTTPClient.SetDirectory(dir)
	u.jwt = s
	return nil
}

// lookup is an oidc.Lookup.
func (u *Users) lookup(name string) (admin, ok bool) {
	a := u.byName[name]
	return a != nil && a.roles&Admin != 0, a != nil
}

// JWT returns the settings of the identity provider, or nil if there is none.
func (u *Users) JWT() *oidc.Settings {
	if u == nil {
		return nil
	}
	return u.jwt
}

func (g *Guard) byJWT(users *Users, r *http.Request, token string) (*account, *refusal) {
	name, err := g.verifier.Verify(r.Context(), token)
	switch {
	case errors.Is(err, oidc.ErrUnavailable):
		return nil, refuse(providerUnavailable, err.Error())
	case err != nil:
		return nil, refuse(wrongCredentials, err.Error())
	case users.byName[name] == nil: // A reload has just added it.
		return nil, refuse(wrongCredentials, fmt.Sprintf("there is no user %q", name))
	}
	return users.byName[name], nil
}
