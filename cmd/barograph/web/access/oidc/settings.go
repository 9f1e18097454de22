package oidc

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/common/config"
)

// Settings is barograph.access.jwt.
type Settings struct {
	// Issuer must equal the claim iss. Without JWKSURL, it is also where the discovery document is found.
	Issuer string `yaml:"issuer"`
	// Audience must be among the values of the claim aud.
	Audience string `yaml:"audience"`
	// JWKSURL is the address of the key set. It makes discovery unnecessary.
	JWKSURL string `yaml:"jwks_url"`
	// Claim names the string or list of strings that chooses the user. Dots separate the names of nested claims, and may be
	// part of them.
	Claim string `yaml:"claim"`
	// Users is searched in order.
	Users []Mapping `yaml:"users"`
	// MatchUserNames lets a value choose the user of the same name, unless that user is an administrator.
	MatchUserNames bool `yaml:"match_user_names"`
	// HTTPClient is used for requests to the provider.
	HTTPClient config.HTTPClientConfig `yaml:",inline"`
}

// Mapping assigns a user to the tokens whose claim has a value.
type Mapping struct {
	Value string `yaml:"value"`
	User  string `yaml:"user"`
}

// Lookup reports whether a user is configured, and whether it has the role admin.
type Lookup func(name string) (admin, ok bool)

// UnmarshalYAML sets the defaults, and decodes the settings.
func (s *Settings) UnmarshalYAML(unmarshal func(any) error) error {
	type plain Settings
	*s = Settings{Claim: "sub", HTTPClient: config.DefaultHTTPClientConfig}
	return unmarshal((*plain)(s))
}

// Validate checks the settings without contacting the provider.
func (s *Settings) Validate(users Lookup) error {
	switch {
	case s.Issuer == "":
		return errors.New("issuer is required")
	case s.Audience == "":
		return errors.New("audience is required, because tokens for other applications would be accepted without it")
	case s.Claim == "":
		return errors.New("claim must not be empty")
	case len(s.Users) == 0 && !s.MatchUserNames:
		return errors.New("no token could choose a user: set users or match_user_names")
	}
	key, address := "jwks_url", s.JWKSURL
	if address == "" {
		key, address = "issuer", s.Issuer
	}
	if err := checkURL(address, true); err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	seen := map[string]bool{}
	for _, m := range s.Users {
		switch _, ok := users(m.User); {
		case m.Value == "" || m.User == "":
			return errors.New("users: each entry needs a value and a user")
		case seen[m.Value]:
			return fmt.Errorf("users: the value %q is listed twice", m.Value)
		case !ok:
			return fmt.Errorf("users: there is no user %q in barograph.access.users", m.User)
		}
		seen[m.Value] = true
	}
	return s.HTTPClient.Validate()
}

// checkURL makes sure that nobody on the network can replace the keys that are fetched from an address.
func checkURL(address string, allowLoopback bool) error {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil {
		return errors.New("expected a URL without credentials, such as https://login.example.com")
	}
	ip, _ := netip.ParseAddr(u.Hostname()) // A host name gives the zero address.
	if u.Scheme == "https" || u.Scheme == "http" && allowLoopback && (ip.IsLoopback() || u.Hostname() == "localhost") {
		return nil
	}
	return errors.New("the URL must begin with https://")
}

// chooser maps the claims of a verified token to a user.
type chooser struct {
	settings *Settings
	users    Lookup
	rank     map[string]int // the index in settings.Users of each value
}

func newChooser(s *Settings, users Lookup) chooser {
	c := chooser{settings: s, users: users, rank: make(map[string]int, len(s.Users))}
	for i, m := range s.Users {
		c.rank[m.Value] = i
	}
	return c
}

// choose returns the user for the claims. The order of the values in the token has no influence.
func (c chooser) choose(claims map[string]any) (string, bool) {
	// Many providers let people enter any address.
	if verified, ok := claims["email_verified"]; ok && c.settings.Claim == "email" && verified != true && verified != "true" {
		return "", false
	}
	values := claimValues(claims, c.settings.Claim)
	// OAuth separates scopes by spaces. In other claims, splitting would let the group "not admins" pass as "admins".
	if text, ok := claims[c.settings.Claim].(string); ok && (c.settings.Claim == "scope" || c.settings.Claim == "scp") {
		values = append(values, strings.Split(text, " ")...)
	}
	first := len(c.settings.Users)
	for _, value := range values {
		if i, ok := c.rank[value]; ok {
			first = min(first, i)
		}
	}
	if first < len(c.settings.Users) {
		return c.settings.Users[first].User, true
	}
	if c.settings.MatchUserNames {
		slices.Sort(values)
		for _, value := range values {
			if admin, ok := c.users(value); ok && !admin {
				return value, true
			}
		}
	}
	return "", false
}

// claimValues returns the strings of a claim. A name with dots is tried as it is first, because claims are often named by URLs.
// Then each dot is tried as the end of an outer name, from left to right.
func claimValues(claims map[string]any, name string) (values []string) {
	switch claim := claims[name].(type) {
	case string:
		return []string{claim}
	case []any:
		for _, item := range claim {
			if value, ok := item.(string); ok {
				values = append(values, value)
			}
		}
	case nil:
		for i := 0; i < len(name) && values == nil; i++ {
			if nested, ok := claims[name[:i]].(map[string]any); ok && name[i] == '.' {
				values = claimValues(nested, name[i+1:])
			}
		}
	}
	return values
}
