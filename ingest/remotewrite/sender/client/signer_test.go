//go:build all_sd

package client

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSigV4(t *testing.T) {
	// Only the static keys may be used.
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))

	r := newReceiver(t, respond(http.StatusTemporaryRedirect, "", "Location", "http://other/write"), respond(http.StatusNoContent, ""))
	c := r.client(t, configOf(t, "sigv4: {region: eu-west-1, access_key: example, secret_key: secret}", ""), Options{})
	_, err := c.Send(t.Context(), slices.Values(threeSamples(c)))
	require.NoError(t, err)
	require.Regexp(t, `^AWS4-HMAC-SHA256 Credential=example/\d{8}/eu-west-1/aps/aws4_request, `, r.all()[0].Header.Get("Authorization"))
	require.Len(t, decodeV1(t, r.all()[0].body).Timeseries, 1)
	require.Empty(t, r.all()[1].Header.Get("Authorization"), "another host")
}

func TestGoogleIAM(t *testing.T) {
	tokens := httptest.NewServer(respond(http.StatusOK, `{"access_token": "granted", "token_type": "Bearer", "expires_in": 3600}`, "Content-Type", "application/json"))
	defer tokens.Close()
	// The library must not look for a metadata server, client certificates or access boundaries.
	t.Setenv("GCE_METADATA_HOST", tokens.Listener.Addr().String())
	t.Setenv("GOOGLE_API_USE_CLIENT_CERTIFICATE", "false")
	t.Setenv("GOOGLE_AUTH_TRUST_BOUNDARY_ENABLED", "false")

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	account, err := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "sender@example.invalid", "token_uri": tokens.URL,
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
	})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "account.json")
	require.NoError(t, os.WriteFile(path, account, 0o600))

	r := newReceiver(t, respond(http.StatusNoContent, ""))
	c := r.client(t, configOf(t, "google_iam: {credentials_file: '"+path+"'}", ""), Options{})
	_, err = c.Send(t.Context(), slices.Values(threeSamples(c)))
	require.NoError(t, err)
	require.Equal(t, "Bearer granted", r.all()[0].Header.Get("Authorization"))
}

// TestAzureAD sends nothing, because the library can't be pointed at a local token endpoint.
func TestAzureAD(t *testing.T) {
	c := configOf(t, "azuread: {oauth: {client_id: 00000000-0000-0000-0000-000000000000, client_secret: s, tenant_id: t}}", "")
	_, err := c.signer(t.Context(), http.NewFileTransport(http.Dir(t.TempDir())))
	require.NoError(t, err)
}

func TestInvalidSigner(t *testing.T) {
	for _, keys := range []string{"sigv4: {access_key: a}", "azuread: {cloud: Moon}", "google_iam: {typo: 1}"} {
		configs, invalid := parseSection(t, "- url: http://a\n  "+keys, "")
		require.Empty(t, configs, keys)
		require.ErrorContains(t, invalid[0], "line 2: ")
	}
}
