package job

import (
	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Size is a number of bytes.
type Size int64

// UnmarshalYAML is called by the YAML library.
func (s *Size) UnmarshalYAML(unmarshal func(any) error) error {
	var text string
	if err := unmarshal(&text); err != nil {
		return err
	}
	v, err := yamlfile.ParseSize(text)
	*s = Size(v)
	return err
}

// MarshalYAML is called by the YAML library.
func (s Size) MarshalYAML() (any, error) { return units.Base2Bytes(s).String(), nil }
