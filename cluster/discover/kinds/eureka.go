//go:build all_sd || enable_eureka_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/eureka"
