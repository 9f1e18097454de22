//go:build all_sd || enable_kubernetes_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/kubernetes"
