//go:build !all_sd && !enable_azure_sd

package client

import (
	"errors"

	"go.yaml.in/yaml/v3"
)

func parseAzureAD(*yaml.Node) (signer, error) {
	return nil, errors.New("this build does not include azuread; build it with -tags enable_azure_sd or -tags all_sd")
}
