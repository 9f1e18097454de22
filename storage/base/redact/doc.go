// Package redact removes secrets from texts before they are shown or logged.
//
// It recognizes some by their form, wherever they stand in a text:
//
//	https://user:password@host/path?key=value    https://xxxxx@host/path?key=<secret>
//	redis%3A%2F%2Fuser%3Apassword%40host         redis%3A%2F%2Fxxxxx%40host
//	Bearer eyJhbGciOiJ                           Bearer <secret>
//
// A server may also quote a token by itself, so a Redactor can be given the secrets of a configuration. Package secretfile finds
// those, and package yamlfile hides the values of secret keys in a whole document.
//
// Redact a text before shortening it, since a part of a secret is not recognized.
package redact
