//go:build all_sd || enable_ionos_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/ionos"
