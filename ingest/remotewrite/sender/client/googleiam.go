//go:build all_sd || enable_gce_sd

package client

import (
	"context"
	"net/http"

	"github.com/prometheus/prometheus/storage/remote/googleiam"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// parseGoogleIAM leaves credentials_file relative to the working directory, as Prometheus does.
func parseGoogleIAM(n *yaml.Node) (signer, error) {
	var c googleiam.Config
	if err := yamlfile.Strict(n, &c); err != nil {
		return nil, err
	}
	return func(_ context.Context, next http.RoundTripper) (http.RoundTripper, error) {
		return googleiam.NewRoundTripper(&c, next)
	}, nil
}
