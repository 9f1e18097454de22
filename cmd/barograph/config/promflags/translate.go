package promflags

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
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

// Translation is a command line of Prometheus in the terms of serve.
type Translation struct {
	Args []string
	// Retention is not among Args, because the configuration file overrides it, unlike the flags of serve.
	Retention config.PrometheusRetention
	// Visitors is what Prometheus would have let other machines do.
	Visitors access.Visitors
	// Ignored are the flags that have no effect, although they would have had one in Prometheus.
	Ignored []string
}

// Translate translates the arguments of Prometheus. They may include flags of serve, which win over their equivalents. The port and
// the parent of the data directory default to those of Prometheus.
func Translate(args []string) (t Translation, err error) {
	path := "data"
	t.Visitors.Read = true
	for i := 0; i < len(args); i++ {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(args[i], "--"), "=")
		f, ok := find(name)
		if !ok || !strings.HasPrefix(args[i], "--") {
			t.Args = append(t.Args, args[i])
			continue
		}
		isSwitch := slices.Contains(switches, strings.TrimPrefix(name, "no-"))
		if hasValue && (f.name == remoteWriteFlag || f.name == otlpFlag) { // As in Prometheus. Otherwise "=false" would open the receiver.
			return t, fmt.Errorf("--%s takes no value", name)
		}
		if !hasValue && !isSwitch {
			if i++; i == len(args) {
				return t, fmt.Errorf("--%s needs a value", name)
			}
			value = args[i]
		}

		var invalid error
		switch {
		case name == "agent":
			return t, errors.New("there is no agent mode; use a Prometheus object instead of a PrometheusAgent")
		case f.name == remoteWriteFlag:
			t.Visitors.RemoteWrite = name == f.name
			continue
		case f.name == otlpFlag:
			t.Visitors.OTLP = name == f.name
			continue
		case f.name == pathFlag:
			path = value
		case f.name == sizeFlag:
			invalid = t.Retention.SetSize(value)
		case strings.HasPrefix(f.name, retentionPrefix):
			invalid = t.Retention.SetTime(value)
		}

		applies := f.ours != "" && !has(args, f.ours)
		if !applies {
			t.Ignored = append(t.Ignored, "--"+name)
		} else if invalid != nil {
			return t, fmt.Errorf("--%s: %w", name, invalid)
		}
	}

	if !has(t.Args, "storage.path") {
		t.Args = append(t.Args, "--storage.path="+filepath.Join(path, Subdirectory))
	}
	if !has(t.Args, "web.listen-address") {
		t.Args = append(t.Args, "--web.listen-address=:9090")
	}
	return t, nil
}
