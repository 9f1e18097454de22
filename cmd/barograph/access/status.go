package access

import "net/http"

// userStatus is the response of /api/v1/status/user.
type userStatus struct {
	Enabled bool     `json:"enabled"`
	Name    string   `json:"name"`
	Roles   []string `json:"roles"`
	Scope   string   `json:"scope"`
	Tenant  string   `json:"tenant"`
	Tenants []string `json:"tenants,omitempty"`
	Limits  Limits   `json:"limits"`
}

// ServeUser tells callers who they are, and what they may do. It refuses only wrong credentials.
func (g *Guard) ServeUser(w http.ResponseWriter, r *http.Request) {
	status := userStatus{Roles: allRoles.Names()}
	if users := g.users.Load(); users != nil {
		a, refused := g.authenticate(users, r)
		if refused != nil {
			g.refuse(w, r, envelope, refused)
			return
		}
		status = users.status(a, r)
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, http.StatusOK, map[string]any{"status": "success", "data": status})
}

func (u *Users) status(a *account, r *http.Request) userStatus {
	if a == nil {
		return userStatus{Enabled: true, Name: Anonymous, Roles: Public.Names()}
	}
	s := userStatus{Enabled: true, Name: a.name, Roles: a.roles.Names(), Tenants: a.tenants, Limits: a.limits}
	reach := a.reach
	if user, refused := u.chooseTenant(a, r); refused == nil {
		reach, s.Tenant = user.Scope, user.Tenant
	}
	if reach != nil {
		s.Scope = reach.String()
	}
	return s
}

// ServeLogin makes a browser ask for a password even if there is an anonymous user, and then leads to the web page. Its path
// is at the top level, because browsers send a password unasked only to paths below the directory that has asked for it.
func (g *Guard) ServeLogin(w http.ResponseWriter, r *http.Request) {
	if users := g.users.Load(); users != nil {
		a, refused := g.authenticate(users, r)
		if refused == nil && a == users.anonymous {
			refused = refuse(noCredentials, "authentication is required")
		}
		if refused != nil {
			g.refuse(w, r, plain, refused)
			return
		}
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Location", "./") // http.Redirect would make it absolute, and lose the prefix.
	w.WriteHeader(http.StatusSeeOther)
}
