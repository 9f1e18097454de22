//go:build all_sd || enable_aws_sd

package kinds

import _ "github.com/prometheus/prometheus/discovery/aws"
