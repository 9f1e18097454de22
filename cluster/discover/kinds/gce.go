//go:build all_sd || enable_gce_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/gce"
