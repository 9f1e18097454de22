package promflags

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Subdirectory has a node's data within Prometheus' data directory. Prometheus ignores it, and the node writes nowhere else.
const Subdirectory = "barograph"

// Recognize reports whether a command line is that of a Prometheus server: it has no command, but names a configuration file.
func Recognize(args []string) bool {
	return len(args) > 0 && strings.HasPrefix(args[0], "--") && has(args, "config.file")
}

func has(args []string, name string) bool {
	return slices.ContainsFunc(args, func(a string) bool { return a == "--"+name || strings.HasPrefix(a, "--"+name+"=") })
}

// Translate returns the arguments of serve for those of Prometheus, and the flags that it has dropped although they would have
// had an effect there. The arguments may include flags of serve, which win over their equivalents. The port and the parent of the
// data directory default to those of Prometheus.
func Translate(args []string) (serve, ignored []string, err error) {
	path := "data"
	for i := 0; i < len(args); i++ {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(args[i], "--"), "=")
		f, ok := find(name)
		if !ok || !strings.HasPrefix(args[i], "--") {
			serve = append(serve, args[i])
			continue
		}
		if !hasValue && !slices.Contains(switches, strings.TrimPrefix(name, "no-")) {
			if i++; i == len(args) {
				return nil, nil, fmt.Errorf("--%s needs a value", name)
			}
			value = args[i]
		}
		switch {
		case name == "agent":
			return nil, nil, errors.New("there is no agent mode; use a Prometheus object instead of a PrometheusAgent")
		case f.name == pathFlag && !has(args, f.ours):
			path = value
		case f.ours != "" && !has(args, f.ours):
			serve = append(serve, "--"+f.ours+"="+value)
		case !f.implied || name != f.name:
			ignored = append(ignored, "--"+name)
		}
	}
	if has(args, sizeFlag) && !has(serve, "storage.retention") { // Prometheus then has no limit on time.
		serve = append(serve, "--storage.retention=100y")
	}
	if !has(serve, "storage.path") {
		serve = append(serve, "--storage.path="+filepath.Join(path, Subdirectory))
	}
	if !has(serve, "web.listen-address") {
		serve = append(serve, "--web.listen-address=:9090")
	}
	return serve, ignored, nil
}
