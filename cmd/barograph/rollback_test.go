package main

import (
	"cmp"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	"github.com/barograph-db/barograph/cmd/barograph/web/access/oidc"
)

// A release refuses to start with a flag or a key that it does not know. Never add a line to the recorded list.
func TestNewSettingsHaveRollbackSteps(t *testing.T) {
	recorded, err := os.ReadFile("testdata/settings-0.8.0.txt")
	require.NoError(t, err)
	covered := map[string]bool{}
	for name := range strings.FieldsSeq(string(recorded)) {
		covered[name] = true
	}

	all := settingNames(t)
	for _, s := range config.AddedSettings() {
		require.Contains(t, all, s.Name)
		require.False(t, covered[s.Name], "%s is not new", s.Name)
		for _, name := range all {
			// The step for a new section covers its keys.
			inNewSection := strings.HasPrefix(name, "barograph.") && strings.HasPrefix(name, s.Name+".")
			if name == s.Name || inNewSection {
				covered[name] = true
			}
		}
	}

	for _, name := range all {
		if !covered[name] {
			t.Errorf("0.8.0 refuses %s, so add it to config.AddedSettings", name)
		}
	}
}

// settingNames returns the flags of serve, and the paths of all keys under barograph.
func settingNames(t *testing.T) (names []string) {
	app, _ := newApp(cli.Streams{Out: io.Discard, Err: io.Discard}, promflags.Translation{})
	for _, f := range app.GetCommand("serve").Model().Flags {
		names = append(names, "--"+f.Name)
	}
	return append(names, keysBelow(t, "barograph", reflect.TypeFor[config.Barograph]())...)
}

// sectionTypes has the types of the sections that are kept as YAML, and decoded later.
var sectionTypes = map[string]reflect.Type{
	"barograph.access.jwt": reflect.TypeFor[oidc.Settings](),
	"barograph.follow":     reflect.TypeFor[config.Follow](),
	"barograph.regions":    reflect.TypeFor[config.Region](),
}

// keysBelow returns the paths of the keys within a value. Entries of lists and maps add nothing to a path.
func keysBelow(t *testing.T, path string, typ reflect.Type) (keys []string) {
	require.NotEqual(t, reflect.TypeFor[config.Section](), typ, "sectionTypes lacks %s", path)
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return keysBelow(t, path, typ.Elem())
	case reflect.Struct:
		for f := range typ.Fields() {
			name, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			if option == "inline" {
				keys = append(keys, keysBelow(t, path, f.Type)...)
			} else if name != "" && name != "-" {
				key := path + "." + name
				keys = append(keys, key)
				keys = append(keys, keysBelow(t, key, cmp.Or(sectionTypes[key], f.Type))...)
			}
		}
	}
	return keys
}
