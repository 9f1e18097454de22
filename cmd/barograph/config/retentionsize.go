package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/alecthomas/units"
)

// minBareSize is the smallest limit that is believed to be in bytes if it has no unit.
const minBareSize = 1 << 20

// RetentionSize limits the size of the data, in bytes or as a percentage of the disk. The zero value is no limit.
type RetentionSize struct {
	Bytes      Bytes
	Percentage float64
}

// On returns the limit on a disk of some size, in bytes. 0 is no limit.
func (s RetentionSize) On(diskBytes int64) int64 {
	if s.Percentage > 0 {
		return int64(float64(diskBytes) * s.Percentage / 100)
	}
	return int64(s.Bytes)
}

func (s RetentionSize) String() string {
	if s.Percentage > 0 {
		return strconv.FormatFloat(s.Percentage, 'f', -1, 64) + "%"
	}
	return s.Bytes.inOneUnit()
}

// MarshalText returns the result of String.
func (s RetentionSize) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads a size such as 500GB, or a percentage such as 80%.
func (s *RetentionSize) UnmarshalText(text []byte) error {
	parse := parsePrometheusSize
	number, isPercentage := strings.CutSuffix(string(text), "%")
	if isPercentage {
		parse = parsePercentage
	}

	size, err := parse(number)
	if err == nil {
		*s = size.RetentionSize
	}
	return err
}

// writtenSize is a limit with the text that it was read from, which distinguishes 0 from a missing value.
type writtenSize struct {
	RetentionSize
	text string
}

func (s writtenSize) lacksUnit() bool {
	n, err := strconv.ParseUint(strings.TrimSpace(s.text), 10, 64)
	return err == nil && s.Bytes > 0 && n < minBareSize
}

// refusedBy040 reports whether a size has several units, which release 0.4.0 refuses.
func (s writtenSize) refusedBy040() bool {
	return s.text != "" && new(Bytes).Set(s.text) != nil
}

// parsePrometheusSize reads a size. Like Prometheus, it also accepts several units, as in 1GB512MB.
func parsePrometheusSize(text string) (writtenSize, error) {
	var size Bytes
	if err := size.Set(text); err != nil {
		sum, sumErr := units.ParseBase2Bytes(text)
		if sumErr != nil || sum < 0 {
			return writtenSize{}, err
		}
		size = Bytes(sum)
	}
	return writtenSize{RetentionSize{Bytes: size}, text}, nil
}

func parsePercentage(text string) (writtenSize, error) {
	if p, err := strconv.ParseFloat(text, 64); err == nil && p >= 0 && p <= 100 {
		return writtenSize{RetentionSize{Percentage: p}, text}, nil
	}
	return writtenSize{}, fmt.Errorf("%q is not a number from 0 to 100", text)
}

// sizeFlag is --storage.retention-size. It keeps the text of its value.
type sizeFlag struct {
	*Bytes
	text *string
}

// Set reads the flag's value.
func (f sizeFlag) Set(s string) error {
	*f.text = s
	return f.Bytes.Set(s)
}
