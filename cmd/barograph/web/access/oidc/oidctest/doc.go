// Package oidctest runs an OpenID Connect provider on a loopback address, for tests.
package oidctest
