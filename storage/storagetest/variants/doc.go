// Package variants tests that no YAML file crashes its reader. It replaces each value of a valid file in turn with what templates
// and slips leave there: null, the same as a quoted word, an empty string, an empty list, or a value of another type.
package variants
