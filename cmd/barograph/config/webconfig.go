package config

import (
	"os"

	"github.com/prometheus/exporter-toolkit/web"
	"go.yaml.in/yaml/v2"

	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// checkWebConfig finds errors that exporter-toolkit also finds, but adds the line or the user.
func checkWebConfig(path string) error {
	if path == "" {
		return nil
	}
	data, err := os.ReadFile(path) // Like exporter-toolkit, do not decompress the file.
	if err == nil {
		err = webconfig.CheckSyntax(data)
	}
	return yamlfile.In("--web.config.file="+path, err)
}

// ServesTLS reports whether the web configuration file turns TLS on. That is decided when the server starts: a later change of the
// file renews certificates, but makes no http of https.
func (w *WebFlags) ServesTLS() bool {
	text, err := os.ReadFile(w.ConfigFile)
	var c web.Config
	return err == nil && yaml.Unmarshal(text, &c) == nil && c.TLSConfig.IsEnabled() // web.Validate says what is wrong with it.
}
