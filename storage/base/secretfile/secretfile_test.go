package secretfile

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/prometheus/common/config"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/text/encoding/unicode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// echo starts a server that answers with the credentials of a request. Its OAuth tokens are the client's secret.
func echo(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, basic := r.BasicAuth()
		switch {
		case r.URL.Path == "/token":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":%q}`, password)
		case basic:
			fmt.Fprintf(w, "%s:%s", user, password)
		default:
			fmt.Fprint(w, r.Header.Get("Authorization"), r.Header["X-Key"])
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func get(t *testing.T, c *http.Client, url string) string {
	t.Helper()
	defer c.CloseIdleConnections()
	resp, err := c.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(text)
}

func TestEncodings(t *testing.T) {
	t.Chdir(t.TempDir())
	url := echo(t)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("third\r\n")
	require.NoError(t, err)
	for keys, want := range map[string]string{
		"basic_auth: {username_file: f, password_file: f}":                             "%[1]s:%[1]s",
		"authorization: {type: Key, credentials_file: f}":                              "Key %s[]",
		"bearer_token_file: f":                                                         "Bearer %s[]",
		"http_headers: {X-Key: {values: [a], secrets: [b], files: [f]}}":               "[a b %s]",
		"oauth2: {client_id: c, client_secret_file: f, token_url: " + url + "/token }": "Bearer %s[]",
	} {
		c, err := config.LoadHTTPConfig(keys)
		require.NoError(t, err)
		before := c.String()
		client, err := NewClient(*c, "test")
		require.NoError(t, err)
		for secret, text := range map[string]string{"first": "first\n", "second": "\ufeffsecond\r\n", "third": utf16} {
			require.NoError(t, os.WriteFile("f", []byte(text), 0o600))
			require.Equal(t, fmt.Sprintf(want, secret), get(t, client, url), keys)

			inlined, paths := Inline(*c)
			require.Equal(t, secret != "first", len(paths) > 0, keys)
			plain, err := config.NewClientFromConfig(inlined, "test")
			require.NoError(t, err)
			require.Equal(t, fmt.Sprintf(want, secret), get(t, plain, url), keys)
		}
		require.Equal(t, before, c.String(), "the caller's configuration is unchanged")

		for _, unmarked := range []string{"p\x00w\x00", "\x3f\x04\n\x00"} {
			require.NoError(t, os.WriteFile("f", []byte(unmarked), 0o600))
			_, err = client.Get(url)
			require.ErrorContains(t, err, "UTF-16 without a byte-order mark", keys)
		}

		require.NoError(t, os.Remove("f"))
		_, err = client.Get(url)
		require.ErrorContains(t, err, "open f: no such file", keys)
	}
}

// A reference in the configuration is not taken for a path.
func TestReferences(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("user", []byte("u"), 0o600))
	require.NoError(t, os.WriteFile("password", []byte("p"), 0o600))
	c, err := config.LoadHTTPConfig("basic_auth: {username_file: user, password_ref: password}")
	require.NoError(t, err)
	client, err := NewClient(*c, "test")
	require.NoError(t, err)
	_, err = client.Get(echo(t))
	require.ErrorContains(t, err, "not supported")
}
