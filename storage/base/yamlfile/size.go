package yamlfile

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/alecthomas/units"
)

// size matches common notations of a size: 10GB, 10 gb, 10G, 10Gi. Only the letter decides the unit.
var size = regexp.MustCompile(`(?i)^(\d+(?:\.\d+)?)\s*([kmgtpe]?)(?:i?b|i)?$`)

// ParseSize parses a number of bytes with an optional unit. All units are powers of 1024.
func ParseSize(s string) (int64, error) {
	wrong := fmt.Errorf("%q is not a size (like 512MB or 2GiB)", s)
	m := size.FindStringSubmatch(strings.TrimSpace(s))
	if m == nil {
		return 0, wrong
	}
	if m[2] == "" {
		v, err := strconv.ParseUint(m[1], 10, 62)
		if err != nil {
			return 0, wrong
		}
		return int64(v), nil
	}
	v, err := units.ParseBase2Bytes(m[1] + strings.ToUpper(m[2]) + "iB")
	if err != nil || v < 0 {
		return 0, wrong
	}
	return int64(v), nil
}
