//go:build all_sd || enable_azure_sd

package client

import (
	"context"
	"net/http"

	"github.com/prometheus/prometheus/storage/remote/azuread"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// parseAzureAD leaves file names relative to the working directory, as Prometheus does.
func parseAzureAD(n *yaml.Node) (signer, error) {
	var c azuread.AzureADConfig
	if err := yamlfile.Strict(n, &c); err != nil {
		return nil, err
	}
	return func(_ context.Context, next http.RoundTripper) (http.RoundTripper, error) {
		return azuread.NewAzureADRoundTripper(&c, next)
	}, nil
}
