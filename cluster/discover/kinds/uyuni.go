//go:build all_sd || enable_uyuni_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/uyuni"
