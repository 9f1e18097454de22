package diskfull

import "github.com/cockroachdb/pebble/v2"

// Format is the format version of all Pebble stores. Older versions of Pebble can't open a store that has it, so it is fixed
// here and does not follow the library. Raise it one release after the first that can read the new format, so that a
// downgrade stays possible.
const Format = pebble.FormatValueSeparation
