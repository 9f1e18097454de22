// Package kinds links the kinds of service discovery. Every build has static, file, http, dns and consul, and `make build` adds
// kubernetes. Build tags add others, whose clients are large: with all of them the binary is several times larger, and takes as
// much longer to build.
//
//	-tags all_sd                  all that Prometheus has
//	-tags enable_kubernetes_sd    one of them, by the tag that Prometheus' own build has for it
package kinds
