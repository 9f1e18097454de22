//go:build !all_sd && !enable_aws_sd

package client

import (
	"errors"

	"go.yaml.in/yaml/v3"
)

func parseSigV4(*yaml.Node) (signer, error) {
	return nil, errors.New("this build does not include sigv4; build it with -tags enable_aws_sd or -tags all_sd")
}
