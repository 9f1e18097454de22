package config

import (
	"fmt"
	"strconv"

	"github.com/barograph-db/barograph/cluster/upgrade"
)

// envReplaceByName is not a flag, so that the same manifest still starts an earlier release.
const envReplaceByName = "BAROGRAPH_REPLACE_BY_NAME"

// ReadEnvironment sets the fields that come from environment variables.
func (c *ClusterFlags) ReadEnvironment(getenv func(string) string) (err error) {
	c.ConfirmUpgrade = getenv(upgrade.ConfirmVariable)

	text := getenv(envReplaceByName)
	if text == "" {
		return nil
	}
	if c.ReplaceByName, err = strconv.ParseBool(text); err != nil {
		return fmt.Errorf("%s=%q: must be true or false", envReplaceByName, text)
	}
	return nil
}
