//go:build all_sd || enable_nomad_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/nomad"
