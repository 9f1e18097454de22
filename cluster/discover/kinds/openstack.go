//go:build all_sd || enable_openstack_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/openstack"
