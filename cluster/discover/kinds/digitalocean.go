//go:build all_sd || enable_digitalocean_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/digitalocean"
