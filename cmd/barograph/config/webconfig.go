package config

import (
	"fmt"
	"os"

	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v2"
	"golang.org/x/crypto/bcrypt"

	"github.com/barograph-db/barograph/storage/yamlfile"
)

// checkWebConfig finds errors that exporter-toolkit also finds, but adds the line or the user.
func checkWebConfig(path string) error {
	if path == "" {
		return nil
	}
	data, err := os.ReadFile(path) // Like exporter-toolkit, do not decompress the file.
	if err == nil {
		err = checkWebText(data)
	}
	return yamlfile.In("--web.config.file="+path, err)
}

func checkWebText(data []byte) error {
	text, err := yamlfile.Parse(data)
	if err != nil {
		return err
	}
	doc, err := text.Single()
	if err != nil || doc == nil {
		return err
	}
	c := &web.Config{}
	if err := text.Decode(doc, c); err != nil {
		return err
	}
	for user, hash := range c.Users {
		if _, err := bcrypt.Cost([]byte(hash)); err != nil {
			return &yamlfile.Error{
				Line: yamlfile.Find(doc, "basic_auth_users", user).Line,
				Text: fmt.Sprintf("the password of user %q is not a bcrypt hash (`htpasswd -nB %s` makes one)", user, user),
			}
		}
	}
	return nil
}

// ServesTLS reports whether the web configuration file turns TLS on. That is decided when the server starts: a later change of the
// file renews certificates, but makes no http of https.
func (w *WebFlags) ServesTLS() bool {
	text, err := os.ReadFile(w.ConfigFile)
	var c web.Config
	return err == nil && yaml.Unmarshal(text, &c) == nil && c.TLSConfig.IsEnabled() // web.Validate says what is wrong with it.
}
