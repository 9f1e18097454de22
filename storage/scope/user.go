package scope

import "context"

// User is the caller of a request.
type User struct {
	// Name is that of the configuration, or "anonymous".
	Name string
	// Tenant is the value that the header X-Scope-OrgID has chosen for one of the scope's labels, if any.
	Tenant string
	// Admin is set if the user has the role admin, and no scope.
	Admin bool
	// Scope is nil if the user is not restricted.
	Scope  *Scope
	Limits Limits
}

// Limits of a user. Zero means no limit.
type Limits struct {
	// ActiveSeries counts the series with the user's forced labels, in the whole cluster.
	ActiveSeries int
	// SamplesPerSecond and ConcurrentQueries apply on each node that receives requests.
	SamplesPerSecond  int
	ConcurrentQueries int
}

// Owner returns the name under which the user owns rule groups: NAME, or NAME/TENANT. It is empty for users without a scope,
// who share the groups that have no owner.
func (u *User) Owner() string {
	switch {
	case u == nil || u.Scope == nil:
		return ""
	case u.Tenant != "":
		return u.Name + "/" + u.Tenant
	}
	return u.Name
}

// Directory has the users of one configuration. It is immutable.
type Directory interface {
	// ByOwner returns the user with an Owner that is not empty. It also finds a user who no longer has a scope.
	ByOwner(owner string) (*User, bool)
	// Limited returns the users with a limit on active series, once for each of their tenants.
	Limited() []*User
}

type contextKey struct{}

// WithUser returns a context for the work of a user. With nil, it is unrestricted.
func WithUser(ctx context.Context, u *User) context.Context {
	return context.WithValue(ctx, contextKey{}, u)
}

// UserOf returns the user of a context, or nil.
func UserOf(ctx context.Context) *User {
	u, _ := ctx.Value(contextKey{}).(*User)
	return u
}

// Of returns the scope of a context's user, or nil.
func Of(ctx context.Context) *Scope {
	if u := UserOf(ctx); u != nil {
		return u.Scope
	}
	return nil
}
