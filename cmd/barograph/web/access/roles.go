package access

import (
	"context"
	"strings"
)

// Roles is a set of roles.
type Roles uint8

// The roles. A user with Admin also has the others, except for Copy if it has a scope.
const (
	Read Roles = 1 << iota
	Write
	Rules
	Alerts
	Silences
	Copy
	Admin

	// Public routes need no role.
	Public   Roles = 0
	allRoles       = Read | Write | Rules | Alerts | Silences | Copy | Admin
)

// roleNames are in the order of the bits.
var roleNames = []string{"read", "write", "rules", "alerts", "silences", "copy", "admin"}

// RoleNames returns the names of all roles.
func RoleNames() []string { return allRoles.Names() }

// Names returns the names of the roles. It is never nil.
func (r Roles) Names() []string {
	names := []string{}
	for i, name := range roleNames {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// String returns the roles as alternatives.
func (r Roles) String() string { return strings.Join(r.Names(), " or ") }

type rolesKey struct{}

// Has reports whether the user of a request has one of the roles. It is true for the audience of a node without users. It is for handlers
// that need a further role for some requests, and must not be used on public routes.
func Has(ctx context.Context, roles Roles) bool {
	held, guarded := ctx.Value(rolesKey{}).(Roles)
	return !guarded || held&roles != 0
}
