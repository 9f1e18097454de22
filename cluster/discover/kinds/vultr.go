//go:build all_sd || enable_vultr_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/vultr"
