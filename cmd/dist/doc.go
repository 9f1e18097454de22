// Dist writes the packages of a release to bin/dist: tarballs, Debian and RPM packages, images, an SBOM and checksums.
// `make dist` runs it.
//
// The same commit gives the same bytes with the same version of Go, wherever it is built: all times are that of the
// commit, files are sorted, and the environment does not reach the compiler.
//
// Dist is a module of its own, so that the packaging libraries stay out of Barograph's go.mod. The directory files holds
// the systemd unit, the default configuration and the package scripts, and dashboards generates docs/grafana. chart is the
// Helm chart, from which render-manifests writes docs/examples/kubernetes.
//
// Tests that need built packages, root or extra tools have the build tag dist, and run only in `make dist-test`, or in
// `make operator-test` if they need prometheus-operator. `make pods-test` runs the chart on a real kubelet, in the guest that the
// directory pods builds.
package main
