//go:build all_sd || enable_aws_sd

package client

import (
	"context"
	"net/http"

	"github.com/prometheus/sigv4"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

func parseSigV4(n *yaml.Node) (signer, error) {
	var c sigv4.SigV4Config
	if err := yamlfile.Strict(n, &c); err != nil {
		return nil, err
	}
	return func(ctx context.Context, next http.RoundTripper) (http.RoundTripper, error) {
		return sigv4.NewSigV4RoundTripper(&c, next, sigv4.WithContext(ctx))
	}, nil
}
