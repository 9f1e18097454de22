package oidc

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// FuzzTokens parses a key set and a token. An empty signature is valid for no header, claims or keys.
func FuzzTokens(f *testing.F) {
	encode := base64.RawURLEncoding.EncodeToString
	settings := settingsFor("https://idp")
	f.Add([]byte(`{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "a", "x": "`+strings.Repeat("B", 43)+`"}, {"kty": "RSA"}]}`),
		[]byte(`{"alg": "EdDSA", "kid": "a"}`), []byte(`{"iss": "https://idp", "aud": "`+settings.Audience+`", "exp": 2000, "sub": "alice"}`))
	f.Fuzz(func(t *testing.T, keys, header, claims []byte) {
		set, err := parseKeys(keys)
		if err != nil {
			return
		}
		require.LessOrEqual(t, len(set.keys), maxKeys)
		if token, err := parseToken(encode(header)+"."+encode(claims)+".", settings, time.Unix(1000, 0)); err == nil {
			_, err := token.verify(set)
			require.Error(t, err)
		}
	})
}
