package scope

import "strings"

// TenantSeparator joins the tenants in User.Tenant if a request reads several. Its scope then forces none of them.
const TenantSeparator = "|"

// Owners returns the Owner of the user for each of its tenants. It is nil for users without a scope.
func (u *User) Owners() []string {
	switch {
	case u.Owner() == "":
		return nil
	case u.Tenant == "":
		return []string{u.Name}
	}
	owners := strings.Split(u.Tenant, TenantSeparator)
	for i, tenant := range owners {
		owners[i] = u.Name + "/" + tenant
	}
	return owners
}
