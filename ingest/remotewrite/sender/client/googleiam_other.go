//go:build !all_sd && !enable_gce_sd

package client

import (
	"errors"

	"go.yaml.in/yaml/v3"
)

func parseGoogleIAM(*yaml.Node) (signer, error) {
	return nil, errors.New("this build does not include google_iam; build it with -tags enable_gce_sd or -tags all_sd")
}
