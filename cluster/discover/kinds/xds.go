//go:build all_sd || enable_xds_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/xds"
