//go:build all_sd || enable_scaleway_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/scaleway"
