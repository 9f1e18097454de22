//go:build all_sd || enable_azure_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/azure"
