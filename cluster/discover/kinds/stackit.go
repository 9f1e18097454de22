//go:build all_sd || enable_stackit_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/stackit"
