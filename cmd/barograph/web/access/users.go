package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"golang.org/x/crypto/bcrypt"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// maxErrors is the number of errors after which Load gives up.
	maxErrors = 100
	// maxCost limits the cost of bcrypt hashes. Each step doubles the time of a check, which is seconds at this cost.
	maxCost = 16
	// minTokenBytes is the length below which a token causes a warning. Guessing tokens is not slowed down.
	minTokenBytes = 16
	maxTokenBytes = 4096
)

// Users are the users of one configuration. They are immutable. As a scope.Directory, a nil *Users has no users.
type Users struct {
	byName         map[string]*account // without the anonymous user
	byToken        map[digest]*account // by the blinded hash of the token
	byCertificate  map[string]*account
	anonymous      *account // nil if requests without credentials may do nothing
	hashes         []string // of all passwords
	tenantLabel    string
	jwt            *oidc.Settings // nil without an identity provider
	key            blinder
	limited        []*scope.User
	warnings       []string
	unusableLimits []string
}

// account is a configured user.
type account struct {
	name   string
	hash   string // of the password, if any
	roles  Roles  // including those that admin implies
	limits Limits
	// pushPortOnly confines the anonymous user.
	pushPortOnly bool
	// user is nil if there are tenants. Then byTenant has a user for each of them.
	user     *scope.User
	tenants  []string
	byTenant map[string]*scope.User
	// scopeOfTenants returns the scope of some tenants together. It is nil if there are none.
	scopeOfTenants func(tenants []string) *scope.Scope
	// reach has all series that the account can see, with any of its tenants. It is nil if that is not restricted.
	reach *scope.Scope
}

type digest = [sha256.Size]byte

// blinder is a random key that makes hashes unpredictable.
type blinder [16]byte

func newBlinder() (b blinder) {
	_, _ = rand.Read(b[:]) // It never fails.
	return b
}

func (b *blinder) blind(d digest) digest {
	var text [len(blinder{}) + sha256.Size]byte
	copy(text[copy(text[:], b[:]):], d[:])
	return sha256.Sum256(text[:])
}

func (b *blinder) hash(secret string) digest { return b.blind(sha256.Sum256([]byte(secret))) }

// Load validates the settings, and reads the token files. Their names are relative to dir. reserved are the labels that
// can't be forced because writes lose them. The result is nil if the settings are nil or disabled.
func (s *Settings) Load(dir string, reserved ...string) (*Users, error) {
	if s == nil || s.Disabled() {
		return nil, nil
	}
	u := &Users{
		byName: map[string]*account{}, byToken: map[digest]*account{}, byCertificate: map[string]*account{},
		tenantLabel: s.TenantLabel, key: newBlinder(), unusableLimits: s.unusableLimits,
	}
	for _, text := range s.unusableLimits {
		u.warnings = append(u.warnings, "barograph.access: "+text)
	}
	var errs []error
	fail := func(line int, format string, args ...any) {
		errs = append(errs, &yamlfile.Error{Line: line, Text: "barograph.access" + fmt.Sprintf(format, args...)})
	}
	if len(s.Users) == 0 && s.Anonymous == nil {
		fail(s.line, " has neither users nor anonymous; add one, or set barograph.access.enabled to false to turn access control off")
	}
	if s.TenantLabel != "" {
		if err := checkForced(s.TenantLabel, reserved); err != nil {
			fail(s.line, ".tenant_label: %s", err)
		}
	}
	for i := 0; i < len(s.Users) && len(errs) < maxErrors; i++ {
		if err := u.add(s, &s.Users[i], dir, reserved); err != nil {
			fail(s.Users[i].line, ".users: user %q: %s", s.Users[i].Name, s.explain(s.Users[i].Name, err))
		}
	}
	if s.Anonymous != nil {
		var err error
		if u.anonymous, err = u.newAccount(Anonymous, s.Anonymous, reserved); err != nil {
			fail(s.line, ".anonymous: %s", s.explain(Anonymous, err))
		}
	}
	if s.JWT != nil && len(errs) == 0 {
		errs = yamlfile.List(u.loadJWT(s.JWT, dir))
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return u, nil
}

func (u *Users) add(all *Settings, s *UserSettings, dir string, reserved []string) error {
	if err := checkName(s.Name); err != nil {
		return err
	}
	if u.byName[s.Name] != nil {
		return errors.New("another user has the same name")
	}
	a, err := u.newAccount(s.Name, &Rights{Roles: s.Roles, Scope: s.Scope, Tenants: s.Tenants, Limits: s.Limits}, reserved)
	if err != nil {
		return err
	}
	u.byName[s.Name] = a
	if s.Password == "" && s.TokenFile == "" && len(s.TokenSHA256) == 0 && s.CertificateName == "" && all.JWT == nil {
		return errors.New("it has no credentials; set password, token_file, token_sha256 or certificate_name")
	}
	if a.hash = strings.TrimSpace(string(s.Password)); s.Password != "" {
		if err := checkHash(a.hash); err != nil {
			return err
		}
		u.hashes = append(u.hashes, a.hash)
	}
	if name := s.CertificateName; name != "" {
		if other := u.byCertificate[name]; other != nil {
			return fmt.Errorf("user %q has the same certificate_name", other.name)
		}
		u.byCertificate[name] = a
	}
	return u.addTokens(a, s, dir)
}

var bcryptHash = regexp.MustCompile(`^\$2[abxy]\$\d\d\$[./A-Za-z0-9]{53}$`)

// checkHash never quotes the hash, which may be a plain password by mistake.
func checkHash(hash string) error {
	cost, err := bcrypt.Cost([]byte(hash))
	switch {
	case err != nil || !bcryptHash.MatchString(hash):
		return errors.New("password is not a bcrypt hash; `htpasswd -nBC 10 NAME` prints one after the colon")
	case cost > maxCost:
		return fmt.Errorf("password has the bcrypt cost %d, and the maximum is %d", cost, maxCost)
	}
	return nil
}

func (u *Users) addTokens(a *account, s *UserSettings, dir string) error {
	var sums []digest
	for i, text := range s.TokenSHA256 {
		sum, err := hex.DecodeString(strings.TrimSpace(string(text)))
		if err != nil || len(sum) != sha256.Size {
			return fmt.Errorf("token_sha256: entry %d is not a SHA-256 hash of 64 hexadecimal digits", i+1)
		}
		if digest(sum) == sha256.Sum256(nil) {
			return fmt.Errorf("token_sha256: entry %d is the hash of an empty token", i+1)
		}
		sums = append(sums, digest(sum))
	}
	if path := s.TokenFile; path != "" {
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		token, err := readToken(path)
		if err != nil {
			return fmt.Errorf("token_file: %w", err)
		}
		if len(token) < minTokenBytes {
			u.warnings = append(u.warnings, fmt.Sprintf("barograph.access.users: the token of user %q is short enough to be guessed; `barograph token new` makes a strong one", a.name))
		}
		sums = append(sums, sha256.Sum256([]byte(token)))
	}
	for _, sum := range sums {
		key := u.key.blind(sum)
		if other := u.byToken[key]; other != nil && other != a {
			return fmt.Errorf("user %q has the same token", other.name)
		}
		u.byToken[key] = a
	}
	return nil
}

func readToken(path string) (string, error) {
	token, err := secretfile.Read(path)
	switch {
	case err != nil:
		return "", err
	case token == "":
		return "", fmt.Errorf("%s is empty", path)
	case len(token) > maxTokenBytes || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", fmt.Errorf("%s must contain one token of at most %d printable ASCII characters, without spaces", path, maxTokenBytes)
	}
	return token, nil
}

func (u *Users) newAccount(name string, r *Rights, reserved []string) (*account, error) {
	roles, err := parseRoles(r.Roles)
	if err != nil {
		return nil, err
	}
	forced, matchers, err := r.Scope.parse(reserved)
	if err != nil {
		return nil, err
	}
	if err := r.checkTenants(u.tenantLabel, forced); err != nil {
		return nil, err
	}
	scoped := r.Scope != nil && !r.Scope.isAll() || r.Tenants != nil
	switch l := r.Limits; {
	case r.Port != nil && *r.Port != pushPort:
		return nil, fmt.Errorf("port must be %s, or be left out to allow all ports", pushPort)
	case r.portComesLate:
		return nil, errors.New("write port above roles, or the entry in braces, so that a file that is cut off can't open the other ports")
	case scoped && roles&Copy != 0:
		return nil, errors.New("the role copy reads all series, so it can't be combined with a scope or tenants")
	case min(l.ActiveSeries, l.SamplesPerSecond, l.ConcurrentQueries) < 0:
		return nil, errors.New("limits must not be negative; leave a limit out to have none")
	case l.ActiveSeries > 0 && forced.IsEmpty() && r.Tenants == nil:
		return nil, errors.New("limits.active_series counts the series with the user's forced labels, so it requires scope.labels or tenants")
	}
	if roles&Admin != 0 {
		if roles = allRoles; scoped {
			roles &^= Copy
		}
	}
	a := &account{name: name, roles: roles, limits: r.Limits, tenants: r.Tenants, pushPortOnly: r.Port != nil}
	newUser := func(tenant string, forced labels.Labels) (*scope.User, error) {
		// A scoped admin may delete its own series, but has no say over what others own.
		user := &scope.User{Name: name, Tenant: tenant, Admin: roles&Admin != 0 && !scoped, Scope: scope.New(forced, matchers), Limits: scope.Limits(r.Limits)}
		if r.Limits.ActiveSeries > 0 {
			u.limited = append(u.limited, user)
		}
		return user, checkSatisfiable(forced, matchers)
	}
	if r.Tenants == nil {
		a.user, err = newUser("", forced)
		a.reach = a.user.Scope
		return a, err
	}
	a.byTenant = make(map[string]*scope.User, len(r.Tenants))
	for _, t := range r.Tenants {
		if a.byTenant[t], err = newUser(t, labels.NewBuilder(forced).Set(u.tenantLabel, t).Labels()); err != nil {
			return nil, err
		}
	}
	a.scopeOfTenants = func(tenants []string) *scope.Scope {
		quoted := make([]string, len(tenants))
		for i, t := range tenants {
			quoted[i] = regexp.QuoteMeta(t)
		}
		anyTenant := labels.MustNewMatcher(labels.MatchRegexp, u.tenantLabel, strings.Join(quoted, "|")) // Quoted text always compiles.
		return scope.New(forced, append([]*labels.Matcher{anyTenant}, matchers...))
	}
	a.reach = a.scopeOfTenants(r.Tenants)
	return a, nil
}

// ByOwner implements scope.Directory.
func (u *Users) ByOwner(owner string) (*scope.User, bool) { return u.byOwner(owner, allRoles) }

// RuleOwner is ByOwner for the owners of rule groups, who must have the role rules.
func (u *Users) RuleOwner(owner string) (*scope.User, bool) { return u.byOwner(owner, Rules) }

func (u *Users) byOwner(owner string, roles Roles) (*scope.User, bool) {
	if u == nil {
		return nil, false
	}
	name, tenant, hasTenant := strings.Cut(owner, "/")
	a := u.byName[name]
	if name == Anonymous {
		a = u.anonymous
	}
	if a == nil || a.roles&roles == 0 {
		return nil, false
	}
	user := a.user
	if hasTenant {
		user = a.byTenant[tenant]
	}
	return user, user != nil
}

// Has reports whether a user exists, or a tenant in the form user/tenant.
func (u *Users) Has(name string) bool {
	_, ok := u.ByOwner(name)
	return ok || u != nil && (u.byName[name] != nil || name == Anonymous && u.anonymous != nil)
}

// Limited implements scope.Directory.
func (u *Users) Limited() []*scope.User {
	if u == nil {
		return nil
	}
	return u.limited
}

// Warnings returns the mistakes that did not stop the users from being loaded.
func (u *Users) Warnings() []string {
	if u == nil {
		return nil
	}
	return u.warnings
}

// UnusableLimits describes each limit that is blank or fractional.
func (u *Users) UnusableLimits() []string {
	if u == nil {
		return nil
	}
	return u.unusableLimits
}
