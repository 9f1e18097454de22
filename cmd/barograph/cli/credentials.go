package cli

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// The environment variables of the client commands. Flags take precedence.
const (
	EnvURL       = "BAROGRAPH_URL"
	EnvToken     = "BAROGRAPH_TOKEN"
	EnvTokenFile = "BAROGRAPH_TOKEN_FILE"
	EnvUser      = "BAROGRAPH_USER"
	EnvPassword  = "BAROGRAPH_PASSWORD"
	EnvTenant    = "BAROGRAPH_TENANT"
)

// credentialEnv has the names of the environment variables with the credentials for one server.
type credentialEnv struct{ token, tokenFile, user, password string }

func (t *Target) env() credentialEnv {
	if t.isSource {
		return credentialEnv{"BAROGRAPH_SOURCE_TOKEN", "BAROGRAPH_SOURCE_TOKEN_FILE", "BAROGRAPH_SOURCE_USER", "BAROGRAPH_SOURCE_PASSWORD"}
	}
	return credentialEnv{EnvToken, EnvTokenFile, EnvUser, EnvPassword}
}

// addCredentials puts the credentials with the highest precedence into c, and returns where they are from, or "" if
// there are none. inURL is the user of the server's URL, if it has one.
func (t *Target) addCredentials(c *config.HTTPClientConfig, inURL *url.Userinfo) (source string, err error) {
	configured := c.BasicAuth != nil || c.Authorization != nil || c.OAuth2 != nil
	env := t.env()
	urlFlag := t.isSource || t.URL != os.Getenv(EnvURL)
	token, tokenFile := os.Getenv(env.token), os.Getenv(env.tokenFile)
	user, password := os.Getenv(env.user), os.Getenv(env.password)
	var (
		bearer *config.Authorization
		basic  *config.BasicAuth
	)
	switch {
	case t.TokenFile != "":
		source, bearer = t.flag("token-file"), &config.Authorization{Type: "Bearer", CredentialsFile: t.TokenFile}
	case inURL != nil && (urlFlag || !configured):
		password, _ = inURL.Password()
		source, basic = "the URL", &config.BasicAuth{Username: inURL.Username(), Password: config.Secret(password)}
	case configured:
		return t.flag("http.config.file"), nil
	case token != "" && tokenFile != "", token+tokenFile != "" && user+password != "":
		return "", fmt.Errorf("set only one of %s, %s, and %s with %s", env.token, env.tokenFile, env.user, env.password)
	case token != "":
		source, bearer = env.token, &config.Authorization{Type: "Bearer", Credentials: config.Secret(strings.TrimSpace(token))}
	case tokenFile != "":
		source, bearer = env.tokenFile, &config.Authorization{Type: "Bearer", CredentialsFile: tokenFile}
	case user != "" && password != "":
		source, basic = env.user+" and "+env.password, &config.BasicAuth{Username: user, Password: config.Secret(password)}
	case user != "" || password != "":
		return "", fmt.Errorf("set both %s and %s, or neither", env.user, env.password)
	}
	if bearer != nil && bearer.CredentialsFile != "" {
		// The error leaves out the name, in case the token itself was given by mistake.
		if _, err := os.Stat(bearer.CredentialsFile); err != nil {
			return "", fmt.Errorf("%s must name a file that contains the token: %w", source, errors.Unwrap(err))
		}
	}
	c.Authorization, c.BasicAuth, c.OAuth2 = bearer, basic, nil
	return source, nil
}

// credentialsRemedy says what to do if the server rejects the credentials. source is the result of addCredentials.
func (t *Target) credentialsRemedy(source string) string {
	if source != "" {
		return "check the credentials in " + source
	}
	env := t.env()
	return fmt.Sprintf("set %s, %s, or %s and %s", env.token, env.tokenFile, env.user, env.password)
}

// IsDenied reports whether the server would refuse the same credentials again.
func IsDenied(err error) bool { return httpretry.Classify(err) == httpretry.Denied }
