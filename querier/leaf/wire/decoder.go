package wire

import "github.com/barograph-db/barograph/storage/base/fields"

type decoder struct{ fields.Reader }

func decode(b []byte) decoder { return decoder{fields.Of(b, errMalformed)} }
