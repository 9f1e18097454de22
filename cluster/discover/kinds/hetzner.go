//go:build all_sd || enable_hetzner_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/hetzner"
