//go:build all_sd || enable_moby_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/moby"
