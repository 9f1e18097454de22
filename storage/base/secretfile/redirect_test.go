package secretfile

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/common/config"
	"github.com/stretchr/testify/require"
)

func TestConfineHeaders(t *testing.T) {
	// The server is the proxy of all hosts.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if to := r.URL.Query().Get("to"); to != "" {
			http.Redirect(w, r, to, http.StatusTemporaryRedirect)
			return
		}
		fmt.Fprint(w, r.Host, r.Header["X-Key"])
	}))
	defer proxy.Close()
	client := func(keys string) *http.Client {
		settings, err := config.LoadHTTPConfig("proxy_url: " + proxy.URL + "\n" + keys)
		require.NoError(t, err)
		c, err := config.NewClientFromConfig(ConfineHeaders(*settings), "test", config.WithKeepAlivesDisabled())
		require.NoError(t, err)
		return c
	}

	require.Equal(t, "other[]", get(t, client(""), "http://first/?to=http://other/"))

	withHeaders := client("http_headers: {X-Key: {secrets: [a]}}")
	require.Equal(t, "first:81[a]", get(t, withHeaders, "http://first/?to=http://first:81/"))
	_, err := withHeaders.Get("http://first/?to=http://other/")
	require.ErrorIs(t, err, errOtherHost)
}

func TestOtherHostGetsNoReferer(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "first" {
			http.Redirect(w, r, "http://other/", http.StatusTemporaryRedirect)
			return
		}
		fmt.Fprint(w, r.Host, r.Header["Referer"])
	}))
	defer proxy.Close()
	settings, err := config.LoadHTTPConfig("proxy_url: " + proxy.URL)
	require.NoError(t, err)
	client, err := NewClient(*settings, "test", config.WithKeepAlivesDisabled())
	require.NoError(t, err)

	require.Equal(t, "other[]", get(t, client, "http://first/?token=secret"))
}
