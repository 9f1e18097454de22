//go:build all_sd || enable_oci_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/oci"
