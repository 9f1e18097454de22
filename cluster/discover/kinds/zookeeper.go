//go:build all_sd || enable_zookeeper_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/zookeeper"
