package config

import (
	"fmt"
	"strconv"

	"github.com/barograph-db/barograph/cluster/upgrade"
)

// These settings have environment variables, so that one set-up also starts the previous release, which lacks their flags.
const (
	OpenAccessVariable     = "BAROGRAPH_OPEN_ACCESS"
	TrustedNetworkVariable = "BAROGRAPH_TRUSTED_NETWORK"
	replaceByNameVariable  = "BAROGRAPH_REPLACE_BY_NAME"
)

// ReadEnvironment sets the fields that come from environment variables, unless their flags were given.
func (c *Flags) ReadEnvironment(getenv func(string) string) (err error) {
	c.Cluster.ConfirmUpgrade = getenv(upgrade.ConfirmVariable)

	for _, v := range []struct {
		name    string
		value   *bool
		hasFlag bool
	}{
		{OpenAccessVariable, &c.Web.OpenAccess, c.given.openAccess},
		{TrustedNetworkVariable, &c.Cluster.TrustedNetwork, c.given.trustedNetwork},
		{replaceByNameVariable, &c.Cluster.ReplaceByName, false},
	} {
		text := getenv(v.name)
		if text == "" || v.hasFlag {
			continue
		}
		if *v.value, err = strconv.ParseBool(text); err != nil {
			return fmt.Errorf("%s=%q: must be true or false", v.name, text)
		}
	}
	return nil
}
