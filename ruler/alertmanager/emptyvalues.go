package alertmanager

import (
	"cmp"
	"net/url"
	"reflect"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config/common"
	commonconfig "github.com/prometheus/common/config"
)

// defuseEmptyValues takes care of the empty values that the library loads, and then panics on at each notification. They are no
// errors, because a node whose file has one would then send nothing at all after an upgrade.
func (c *Config) defuseEmptyValues() {
	for i := range c.file.Receivers {
		r := &c.file.Receivers[i]
		dropNils(reflect.ValueOf(r), "", func(key string) { c.warn("receiver %q: an empty entry of %s is ignored", r.Name, key) })

		// These two inherit a key of global, which loses its default if it is given without a value.
		for _, email := range r.EmailConfigs {
			email.TLSConfig = cmp.Or(email.TLSConfig, &commonconfig.TLSConfig{})
		}
		for _, chat := range r.RocketchatConfigs {
			if chat.APIURL == nil {
				c.warn("receiver %q: rocketchat_api_url is empty, so its notifications fail", r.Name)
				chat.APIURL = &amconfig.URL{URL: &url.URL{}}
			}
		}
	}
}

// dropNils removes the nil pointers from all lists in the value of a key, and reports the key of each.
func dropNils(v reflect.Value, key string, report func(key string)) {
	switch v.Kind() {
	case reflect.Pointer:
		dropNils(v.Elem(), key, report)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
				dropNils(value, name, report)
			}
		}
	case reflect.Slice:
		kept := 0
		for _, entry := range v.Seq2() {
			if entry.Kind() == reflect.Pointer && entry.IsNil() {
				report(key)
				continue
			}
			dropNils(entry, key, report)
			v.Index(kept).Set(entry)
			kept++
		}
		v.SetLen(kept)
	}
}
