package alert

import (
	"reflect"
	texttemplate "text/template"

	"github.com/prometheus/prometheus/template"
)

// functionsOf returns the template functions of Prometheus. Its Expander keeps them private, and parses its text anew for each
// alert, which takes most of the CPU time of a storm. If a later version renames the field, every test of templates fails.
func functionsOf(e *template.Expander) texttemplate.FuncMap {
	field := reflect.ValueOf(e).Elem().FieldByName("funcMap")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface().(texttemplate.FuncMap)
}
