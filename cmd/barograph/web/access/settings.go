package access

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"
)

// Anonymous is the name of the user of requests without credentials.
const Anonymous = "anonymous"

// Settings are the section barograph.access. docs/reference/configuration.md explains each key.
type Settings struct {
	// Enabled is false to open a node on purpose. The other keys are then ignored. The default is true.
	Enabled *bool          `yaml:"enabled,omitempty"`
	Users   []UserSettings `yaml:"users,omitempty"`
	// Anonymous is what requests without credentials may do; by default nothing.
	Anonymous *Rights `yaml:"anonymous,omitempty"`
	// TenantLabel is the label whose value the header X-Scope-OrgID chooses. Without it the header is ignored.
	TenantLabel string `yaml:"tenant_label,omitempty"`
	// JWT lets the tokens of an identity provider choose among the users.
	JWT *JWTSection `yaml:"jwt,omitempty"`

	line int
	// unusableLimits describes the limits that are blank or fractional.
	unusableLimits []string
	// restored are the users who have their scope from the data directory.
	restored []string
}

// Disabled reports whether the section turns access control off. s may be nil.
func (s *Settings) Disabled() bool { return s != nil && s.Enabled != nil && !*s.Enabled }

// UserSettings are a user's credentials, any of which is enough, and its Rights.
type UserSettings struct {
	Name string `yaml:"name"`
	// Password is a bcrypt hash.
	Password promconfig.Secret `yaml:"password,omitempty"`
	// TokenFile contains one token.
	TokenFile string `yaml:"token_file,omitempty"`
	// TokenSHA256 has the SHA-256 hashes of tokens, in hexadecimal.
	TokenSHA256 Hashes `yaml:"token_sha256,omitempty"`
	// CertificateName is the common name or a subject alternative name of a verified client certificate.
	CertificateName string `yaml:"certificate_name,omitempty"`

	Roles   []string       `yaml:"roles"`
	Scope   *ScopeSettings `yaml:"scope,omitempty"`
	Tenants []string       `yaml:"tenants,omitempty"`
	Limits  Limits         `yaml:"limits,omitempty"`

	line int
}

// Hashes is a list of secrets. A single one may be written without brackets.
type Hashes []promconfig.Secret

// UnmarshalYAML decodes a list or one value. Its error does not quote the value, which may be a token by mistake.
func (h *Hashes) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*h = Hashes{promconfig.Secret(n.Value)}
	} else if n.Decode((*[]promconfig.Secret)(h)) != nil {
		return errors.New("token_sha256 must be a hash or a list of hashes")
	}
	return nil
}

// Rights say what a user may do. UserSettings repeats the fields, since unknown keys are not detected in inline structs.
type Rights struct {
	Roles []string       `yaml:"roles"`
	Scope *ScopeSettings `yaml:"scope,omitempty"`
	// Tenants are the values of the tenant label that the user may choose from.
	Tenants []string `yaml:"tenants,omitempty"`
	Limits  Limits   `yaml:"limits,omitempty"`
	// Port is pushPort to confine the anonymous user to that port.
	Port *string `yaml:"port,omitempty"`

	// portComesLate is set if a file could be cut off before Port, and still be valid.
	portComesLate bool
}

const pushPort = "push"

// ScopeSettings restrict a user to some series.
type ScopeSettings struct {
	// Labels are forced on writes, and required on reads.
	Labels map[string]string `yaml:"labels,omitempty"`
	// Match is a selector that all series must match.
	Match *string `yaml:"match,omitempty"`

	// word is the value if it is not a mapping. Only allSeries is valid.
	word string
}

// allSeries is the scope of a user who is unrestricted on purpose.
const allSeries = "all"

func (s *ScopeSettings) isAll() bool { return s != nil && s.word == allSeries }

// UnmarshalText reads a scope that is not a mapping. Load validates it.
func (s *ScopeSettings) UnmarshalText(text []byte) error {
	s.word = string(text)
	return nil
}

// MarshalYAML returns the scope in the form in which it was written.
func (s *ScopeSettings) MarshalYAML() (any, error) {
	if s.word != "" {
		return s.word, nil
	}
	type mapping ScopeSettings
	return (*mapping)(s), nil
}

// Limits are explained at scope.Limits. Zero means no limit.
type Limits struct {
	ActiveSeries      int `yaml:"active_series,omitempty" json:"active_series,omitempty"`
	SamplesPerSecond  int `yaml:"samples_per_second,omitempty" json:"samples_per_second,omitempty"`
	ConcurrentQueries int `yaml:"concurrent_queries,omitempty" json:"concurrent_queries,omitempty"`
}

// Complete adds what decoding n into s has lost: line numbers, and keys without a value. A template that leaves a scope blank
// must cause an error rather than a user who sees everything. s may be nil, and the result is nil if n is absent.
func Complete(s *Settings, n *yaml.Node) *Settings {
	if n.IsZero() {
		return s
	}
	if s == nil {
		s = &Settings{}
	}
	s.line = n.Line
	var given struct {
		Users     []yaml.Node
		Anonymous yaml.Node
	}
	_ = n.Decode(&given) // It was decoded before.
	// The library leaves null entries out of s.Users.
	given.Users = slices.DeleteFunc(given.Users, func(n yaml.Node) bool { return n.ShortTag() == "!!null" })
	for i := range min(len(s.Users), len(given.Users)) {
		u := &s.Users[i]
		u.line = given.Users[i].Line
		keepBlanks(&given.Users[i], &u.Scope, &u.Tenants)
		s.checkLimits(u.Name, &given.Users[i])
	}
	if a := s.Anonymous; a != nil {
		keepBlanks(&given.Anonymous, &a.Scope, &a.Tenants)
		s.checkLimits(Anonymous, &given.Anonymous)
		var keys struct{ Port, Roles yaml.Node }
		_ = given.Anonymous.Decode(&keys) // It was decoded before.
		if !keys.Port.IsZero() && a.Port == nil {
			a.Port = new(string)
		}
		a.portComesLate = given.Anonymous.Style&yaml.FlowStyle == 0 && !keys.Roles.IsZero() && keys.Port.Line > keys.Roles.Line
	}
	return s
}

// keepBlanks turns the restrictions that are null in a user's node into empty ones, which are invalid.
func keepBlanks(user *yaml.Node, sc **ScopeSettings, tenants *[]string) {
	var given struct{ Scope, Tenants yaml.Node }
	_ = user.Decode(&given) // It was decoded before.
	if !given.Tenants.IsZero() && *tenants == nil {
		*tenants = []string{}
	}
	if given.Scope.IsZero() {
		return
	}
	if *sc == nil {
		*sc = &ScopeSettings{}
	}
	var keys struct{ Labels, Match yaml.Node }
	_ = given.Scope.Decode(&keys) // It was decoded before.
	if !keys.Labels.IsZero() && (*sc).Labels == nil {
		(*sc).Labels = map[string]string{}
	}
	if !keys.Match.IsZero() && (*sc).Match == nil {
		(*sc).Match = new(string)
	}
}

// checkLimits notes the limits in a user's node that decoding has turned into 0, or rounded down.
func (s *Settings) checkLimits(name string, user *yaml.Node) {
	note := func(key, fault string) {
		s.unusableLimits = append(s.unusableLimits, fmt.Sprintf("%s of user %q %s", key, name, fault))
	}
	var given struct{ Limits yaml.Node }
	_ = user.Decode(&given) // It was decoded before.
	if given.Limits.IsZero() {
		return
	}
	var limits map[string]*float64
	if _ = given.Limits.Decode(&limits); limits == nil {
		note("limits", "is blank, so the user has no limits")
	}
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		switch v := limits[key]; {
		case v == nil:
			note("limits."+key, "is blank, so there is no limit")
		case *v == math.Trunc(*v):
		case *v < 1:
			note("limits."+key, fmt.Sprintf("is %v, which is not a whole number, so there is no limit", *v))
		default:
			note("limits."+key, fmt.Sprintf("is %v, which is not a whole number, so it is rounded down", *v))
		}
	}
}

const maxNameBytes = 256

func checkName(name string) error {
	switch {
	case name == "":
		return errors.New("name is missing")
	case name == Anonymous:
		return errors.New("this name is reserved; use barograph.access.anonymous for requests without credentials")
	case strings.ContainsAny(name, "/:*"):
		return errors.New(`a name must not contain "/", ":" or "*"`)
	case len(name) > maxNameBytes || !utf8.ValidString(name) || strings.TrimSpace(name) != name ||
		strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("a name must be printable text of at most %d bytes, without spaces around it", maxNameBytes)
	}
	return nil
}

func parseRoles(names []string) (roles Roles, err error) {
	if len(names) == 0 {
		return 0, fmt.Errorf("roles is missing; the roles are %s", strings.Join(roleNames, ", "))
	}
	for _, name := range names {
		i := slices.Index(roleNames, name)
		if i < 0 {
			return 0, fmt.Errorf("unknown role %q; the roles are %s", name, strings.Join(roleNames, ", "))
		}
		roles |= 1 << i
	}
	return roles, nil
}

// checkForced returns an error if a label can't be forced on writes. reserved are the labels that are removed from them.
func checkForced(name string, reserved []string) error {
	switch {
	case name == "" || !utf8.ValidString(name):
		return fmt.Errorf("%q is not a valid label name", name)
	case name == model.MetricNameLabel:
		return fmt.Errorf("%s can't be forced; use scope.match to restrict metric names", name)
	case slices.Contains(reserved, name):
		return fmt.Errorf("%q can't be forced, because HA deduplication removes it", name)
	case strings.HasPrefix(name, model.ReservedLabelPrefix):
		return fmt.Errorf("%q can't be forced, because names that begin with __ are reserved", name)
	}
	return nil
}

// parse returns the forced labels and the matchers of a scope, which may be nil.
func (s *ScopeSettings) parse(reserved []string) (forced labels.Labels, matchers []*labels.Matcher, err error) {
	switch {
	case s == nil, s.isAll():
		return labels.EmptyLabels(), nil, nil
	case s.word != "":
		return forced, nil, errors.New("scope must be a mapping with labels or match, or the word all")
	case s.Labels == nil && s.Match == nil:
		return forced, nil, errors.New("scope is empty; set labels or match, or write `scope: all` to allow all series")
	case s.Labels != nil && len(s.Labels) == 0:
		return forced, nil, errors.New("scope.labels is empty")
	}
	for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
		if err := checkForced(name, reserved); err != nil {
			return forced, nil, fmt.Errorf("scope.labels: %w", err)
		}
		if value := s.Labels[name]; value == "" || !utf8.ValidString(value) {
			return forced, nil, fmt.Errorf("scope.labels: the value of %q is empty or not valid UTF-8", name)
		}
	}
	if s.Match != nil {
		if strings.TrimSpace(*s.Match) != "" {
			if matchers, err = parser.NewParser(parser.Options{}).ParseMetricSelector(*s.Match); err != nil {
				return forced, nil, fmt.Errorf("scope.match: %w", err)
			}
		}
		if len(matchers) == 0 {
			return forced, nil, errors.New(`scope.match is empty; it must be a selector, such as '{namespace="shop"}'`)
		}
	}
	return labels.FromMap(s.Labels), matchers, nil
}

// checkSatisfiable returns an error if a forced label fails a matcher, so that no series is in the scope.
func checkSatisfiable(forced labels.Labels, matchers []*labels.Matcher) error {
	for _, m := range matchers {
		if value := forced.Get(m.Name); value != "" && !m.Matches(value) {
			return fmt.Errorf("scope.match has %s, which excludes the forced label %s=%q", m, m.Name, value)
		}
	}
	return nil
}

// tenantID matches the IDs that senders and data sources for Mimir may have.
var tenantID = regexp.MustCompile(`^[a-zA-Z0-9!_.*'()-]{1,150}$`)

func (r *Rights) checkTenants(label string, forced labels.Labels) error {
	switch {
	case r.Tenants == nil:
		return nil
	case len(r.Tenants) == 0:
		return errors.New("tenants is empty")
	case label == "":
		return errors.New("tenants requires barograph.access.tenant_label")
	case forced.Has(label):
		return fmt.Errorf("both scope.labels and tenants set the label %q", label)
	}
	seen := map[string]bool{}
	for _, t := range r.Tenants {
		if !tenantID.MatchString(t) {
			return fmt.Errorf("tenants: %q is not an ID of 1 to 150 letters, digits and the characters !-_.*'()", t)
		}
		if seen[t] {
			return fmt.Errorf("tenants: %q is listed twice", t)
		}
		seen[t] = true
	}
	return nil
}
