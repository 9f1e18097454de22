package oidc

import (
	"errors"
	"fmt"
)

// The errors of Verify contain nothing from the token or the configuration, so they can be sent to the client.
var (
	// ErrUnavailable means that the token may be valid, and the client should try again.
	ErrUnavailable = errors.New("the token cannot be verified at the moment, because the keys of the identity provider are unavailable")
	// ErrNoUser means that the token is valid, but chooses no user.
	ErrNoUser = errors.New("the token is valid, but barograph.access.jwt maps it to no user")

	errNoClaim = fmt.Errorf("%w: it lacks the configured claim", ErrNoUser)
	errNoKeys  = errors.New("the key set has no key that can verify tokens")

	errDisabled   = errors.New("barograph.access.jwt is not configured")
	errTooLarge   = errors.New("the token is too large")
	errMalformed  = errors.New("the token is not a well-formed JWT")
	errAlgorithm  = errors.New("the token is not signed with an asymmetric algorithm")
	errIssuer     = errors.New("the token is from another issuer")
	errAudience   = errors.New("the token is for another audience")
	errNoExpiry   = errors.New("the token has no expiry time")
	errExpired    = errors.New("the token has expired")
	errEarly      = errors.New("the token is not valid yet")
	errUnknownKey = errors.New("the token is not signed with a current key of the identity provider")
	errSignature  = errors.New("the token has an invalid signature")
)
