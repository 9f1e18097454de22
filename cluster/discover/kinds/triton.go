//go:build all_sd || enable_triton_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/triton"
