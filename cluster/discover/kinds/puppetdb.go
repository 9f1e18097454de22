//go:build all_sd || enable_puppetdb_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/puppetdb"
