package access

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc"
	"github.com/barograph-db/barograph/storage/scope"
)

// tenantHeader is X-Scope-OrgID in its canonical form.
const tenantHeader = "X-Scope-Orgid"

// authenticate returns the account of a request. It is nil, without a refusal, if the request has no credentials and there
// is no anonymous user, or one that is confined to the push port.
func (g *Guard) authenticate(users *Users, r *http.Request) (*account, *refusal) {
	headers := r.Header["Authorization"]
	switch {
	case len(headers) > 1:
		return nil, refuse(wrongCredentials, "the request has more than one Authorization header")
	case len(headers) == 1:
		return g.byHeader(users, r, headers[0])
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0 && len(users.byCertificate) > 0:
		// If no user has a certificate, certificates are not credentials, and only decide who may connect.
		return users.ofCertificate(r.TLS)
	case users.anonymous != nil && users.anonymous.pushPortOnly:
		return nil, nil
	}
	return users.anonymous, nil
}

func (g *Guard) byHeader(users *Users, r *http.Request, header string) (*account, *refusal) {
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		return g.byBearer(users, r, strings.TrimSpace(token))
	}
	name, password, ok := r.BasicAuth()
	if !ok {
		return nil, refuse(wrongCredentials, "the Authorization header has neither a bearer token nor a user name and password")
	}
	// A token may come with the line end of its file, and so may have been hashed. White space in a password counts.
	for _, token := range [...]string{strings.TrimSpace(password), password} {
		if a := users.byToken[users.key.hash(token)]; a != nil && (name == a.name || name == "") {
			return a, nil
		}
	}
	a, err := g.passwords.check(r.Context(), users, name, password)
	switch {
	case err != nil:
		return nil, refuse(busy, "too many passwords are waiting to be checked; retry, or use a token")
	case a == nil:
		return nil, refuse(wrongCredentials, "the user name or password is wrong")
	}
	return a, nil
}

func (g *Guard) byBearer(users *Users, r *http.Request, token string) (*account, *refusal) {
	if a := users.byToken[users.key.hash(token)]; a != nil {
		return a, nil
	}
	if users.jwt != nil && oidc.IsToken(token) {
		return g.byJWT(users, r, token)
	}
	return nil, refuse(wrongCredentials, "the token is not valid")
}

func (u *Users) ofCertificate(state *tls.ConnectionState) (*account, *refusal) {
	if len(state.VerifiedChains) == 0 {
		return nil, refuse(wrongCredentials, "the client certificate was not verified; the client_auth_type of --web.config.file must be VerifyClientCertIfGiven or RequireAndVerifyClientCert")
	}
	leaf := state.VerifiedChains[0][0]
	names := slices.Concat([]string{leaf.Subject.CommonName}, leaf.DNSNames, leaf.EmailAddresses)
	for _, uri := range leaf.URIs {
		names = append(names, uri.String())
	}
	var found *account
	for _, name := range names {
		if a := u.byCertificate[name]; a != nil {
			if found != nil && found != a {
				return nil, refuse(wrongCredentials, "the client certificate has the names of several users")
			}
			found = a
		}
	}
	if found == nil {
		return nil, refuse(wrongCredentials, "the client certificate belongs to no user")
	}
	return found, nil
}

// chooseTenant returns the user as whom an account acts in a request. Only a request that reads may name several tenants.
func (u *Users) chooseTenant(a *account, r *http.Request, reads bool) (*scope.User, *refusal) {
	if u.tenantLabel == "" {
		return a.user, nil
	}
	values := r.Header[tenantHeader]
	switch {
	case len(values) > 1:
		return nil, refuse(noTenant, "the request has more than one X-Scope-OrgID header")
	case len(values) == 1 && strings.Contains(values[0], scope.TenantSeparator):
		if !reads {
			return nil, refuse(noTenant, "X-Scope-OrgID must name exactly one tenant, except in requests that only read")
		}
		return u.ofTenants(a, values[0])
	case len(values) == 1 && values[0] != "":
		return u.ofTenant(a, values[0])
	case a.user != nil:
		return a.user, nil
	case len(a.tenants) == 1:
		return a.byTenant[a.tenants[0]], nil
	}
	return nil, refuse(noTenant, fmt.Sprintf("user %q has several tenants; choose one with the header X-Scope-OrgID", a.name))
}

func (u *Users) ofTenant(a *account, tenant string) (*scope.User, *refusal) {
	if user := a.byTenant[tenant]; user != nil {
		return user, nil
	}
	if a.user != nil && a.user.Scope.Labels().Get(u.tenantLabel) == tenant {
		return a.user, nil
	}
	return nil, a.deny(wrongTenant, fmt.Sprintf("may not use the tenant %.150q of the header X-Scope-OrgID", tenant))
}

// ofTenants returns a user who reads all tenants of a header such as a|b.
func (u *Users) ofTenants(a *account, header string) (user *scope.User, refused *refusal) {
	named := map[string]bool{}
	for tenant := range strings.SplitSeq(header, scope.TenantSeparator) {
		if tenant == "" {
			return nil, refuse(noTenant, "X-Scope-OrgID has an empty tenant")
		}
		if user, refused = u.ofTenant(a, tenant); refused != nil {
			return nil, refused
		}
		named[tenant] = true
	}
	if len(named) == 1 {
		return user, nil
	}
	tenants, several := slices.Sorted(maps.Keys(named)), *user
	several.Tenant, several.Scope = strings.Join(tenants, scope.TenantSeparator), a.scopeOfTenants(tenants)
	return &several, nil
}
