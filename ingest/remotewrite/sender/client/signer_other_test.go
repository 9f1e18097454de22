//go:build !all_sd && !enable_aws_sd && !enable_azure_sd && !enable_gce_sd

package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingSignerNamesItsTag(t *testing.T) {
	for key, tag := range map[string]string{"sigv4": "enable_aws_sd", "azuread": "enable_azure_sd", "google_iam": "enable_gce_sd"} {
		configs, invalid := parseSection(t, "- url: http://a\n  "+key+": {}", "")
		require.Empty(t, configs)
		require.ErrorContains(t, invalid[0], "line 2: this build does not include "+key+"; build it with -tags "+tag)
		require.Nil(t, configOf(t, key+": null", "").signer)
	}
}
