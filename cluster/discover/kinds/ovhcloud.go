//go:build all_sd || enable_ovhcloud_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/ovhcloud"
