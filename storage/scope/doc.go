// Package scope says which series a user may read and write. The user travels in the context of a request, from the HTTP
// server to the places that enforce its scope and its limits.
//
//	reads    every selection gets the scope's matchers                      Scope.Restrict
//	writes   every series gets the scope's labels, and must then match      Scope.Force
//
// A context without a user is unrestricted. That is the case without barograph.access, and for a node's own work, such as
// scrapes and the rules of files. All methods accept a nil *Scope or *User with that meaning.
//
// Scopes and users are immutable. A reload replaces them, so anything that outlives a request keeps the user's Owner, and
// looks the user up again.
//
// The package has no dependencies on the rest of a node, and lives under storage so that every other package may import it.
package scope
