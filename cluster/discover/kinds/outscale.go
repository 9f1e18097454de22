//go:build all_sd || enable_outscale_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/outscale"
