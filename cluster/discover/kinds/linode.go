//go:build all_sd || enable_linode_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/linode"
