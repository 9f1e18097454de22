package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

func TestEachSettingIsSharedOrLocal(t *testing.T) {
	names := slices.Concat(settingNames(t), keysBelow(t, "global", reflect.TypeFor[config.Global]()))
	for field := range reflect.TypeFor[config.File]().Fields() {
		if key, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); key != "" {
			names = append(names, key)
		}
	}

	for _, name := range names {
		isSection := slices.ContainsFunc(names, func(other string) bool { return strings.HasPrefix(other, name+".") })
		if !isSection && !config.IsClassified(name) {
			t.Errorf("say in cmd/barograph/config/shared.go whether all nodes should have the same %s", name)
		}
	}
}
