package oidc

import (
	"errors"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// algorithms excludes none and HMAC, with which anyone who knows the public key could sign.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// IsToken reports whether a secret has the shape of a JWT.
func IsToken(secret string) bool { return strings.Count(secret, ".") == 2 }

// token is a JWT whose signature has not been checked yet.
type token struct {
	jwt     *jwt.JSONWebToken
	expires time.Time // including the leeway
}

// parseToken checks everything that needs no key, so that expired and foreign tokens cause no fetch.
func parseToken(text string, s *Settings, now time.Time) (token, error) {
	parsed, err := jwt.ParseSigned(text, algorithms)
	if _, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return token{}, errAlgorithm
	}
	var claims jwt.Claims
	if err != nil || parsed.UnsafeClaimsWithoutVerification(&claims) != nil {
		return token{}, errMalformed
	}
	switch {
	case claims.Issuer != s.Issuer:
		return token{}, errIssuer
	case !claims.Audience.Contains(s.Audience):
		return token{}, errAudience
	case claims.Expiry == nil:
		return token{}, errNoExpiry
	case !now.Add(-leeway).Before(claims.Expiry.Time()):
		return token{}, errExpired
	case claims.NotBefore != nil && now.Add(leeway).Before(claims.NotBefore.Time()):
		return token{}, errEarly
	}
	return token{jwt: parsed, expires: claims.Expiry.Time().Add(leeway)}, nil
}

// verify checks the signature, and returns the claims. Keys and URLs in the token's header are ignored.
func (t token) verify(set *keySet) (map[string]any, error) {
	header := t.jwt.Headers[0]
	keys := set.candidates(header)
	for _, key := range keys {
		var claims map[string]any
		if t.jwt.Claims(key, &claims) == nil {
			return claims, nil
		}
	}
	if len(keys) == 0 || header.KeyID == "" {
		return nil, errUnknownKey
	}
	return nil, errSignature
}
