// Package autoreload reloads the configuration when its files change.
//
// It polls their contents, as Prometheus does. Notifications would miss the way in which Kubernetes updates a volume, which is to
// swap a symbolic link above the files, and do not work on network file systems.
//
// A change is applied once the files have stopped changing, so that a file that is being written is not read halfway. A reload that
// fails is repeated at each interval, since it may depend on a file that only the new configuration names.
package autoreload
