package config

import (
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v3"
)

var (
	variable = regexp.MustCompile(`\$\{[A-Za-z_]\w*(:?-[^}]*)?\}`)
	// locationKey matches the keys of paths and URLs.
	locationKey = regexp.MustCompile(`(^|_)(urls?|files?|paths?|dirs?|directory|endpoint|targets|server|dashboards)$`)
)

// unexpanded returns a warning if the value of a setting has a variable. It does not quote the value, which may have a password.
func unexpanded(setting, value string) []string {
	name := variable.FindString(value)
	if name == "" {
		return nil
	}
	return []string{fmt.Sprintf("%s contains %s, which is used literally: environment variables are not expanded there", setting, name)}
}

// unexpandedIn returns the warnings for the paths and URLs under a key. The node may be nil.
func unexpandedIn(n *yaml.Node, key string) (warnings []string) {
	if n == nil || key == "external_labels" { // They are expanded.
		return nil
	}
	if n.Kind == yaml.ScalarNode && variable.MatchString(n.Value) && locationKey.MatchString(key) {
		return unexpanded(fmt.Sprintf("%s in line %d", key, n.Line), n.Value)
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			key = child.Value
		} else {
			warnings = append(warnings, unexpandedIn(child, key)...)
		}
	}
	return warnings
}

func (f *File) variableWarnings() []string {
	warnings := unexpandedIn(f.main.doc, "")
	if f.own.doc != f.main.doc {
		warnings = append(warnings, unexpandedIn(f.own.doc, "")...)
	}
	return warnings
}
