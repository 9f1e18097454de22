//go:build all_sd || enable_marathon_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/marathon"
