package discover

import (
	"reflect"
	"strings"

	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"

	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// withSafeClient returns the configuration with the contents of those files of passwords and tokens that the library would
// misread, and with its headers confined to their host.
func (s *starter) withSafeClient() discovery.Config {
	var inlined []string
	safe := withClient(reflect.ValueOf(s.config), func(client config.HTTPClientConfig) config.HTTPClientConfig {
		client, inlined = secretfile.Inline(client)
		return secretfile.ConfineHeaders(client)
	})
	if len(inlined) > 0 {
		s.options.Logger.Warn("A file with credentials for service discovery has a byte-order mark or is UTF-16, so changes to it "+
			"need a restart; save it as plain UTF-8", "files", strings.Join(inlined, ", "))
	}
	return safe.Interface().(discovery.Config)
}

// withClient returns a copy of a discovery's configuration with other settings for its HTTP client. Build tags decide which types of
// configurations exist, so they can't be named here.
func withClient(settings reflect.Value, change func(config.HTTPClientConfig) config.HTTPClientConfig) reflect.Value {
	if settings.Kind() != reflect.Pointer || settings.Elem().Kind() != reflect.Struct {
		return settings
	}

	copied := reflect.New(settings.Elem().Type())
	copied.Elem().Set(settings.Elem())
	for field, value := range copied.Elem().Fields() {
		switch {
		case !field.IsExported():
		case field.Type == reflect.TypeFor[config.HTTPClientConfig]():
			value.Set(reflect.ValueOf(change(value.Interface().(config.HTTPClientConfig))))
		case field.Anonymous: // aws_sd_configs embeds a configuration for each role, with a copy of the settings.
			value.Set(withClient(value, change))
		}
	}
	return copied
}
