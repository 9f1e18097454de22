# Without a cluster, the chart renders only if its Secrets are named.
access: {secretName: barograph-tokens}
trust: {secretName: barograph-key}
