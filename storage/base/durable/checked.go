package durable

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// checked is a value with the version of its format, and the CRC-32 (IEEE) of its text.
type checked struct {
	Version int             `json:"version"`
	CRC     uint32          `json:"crc"`
	Data    json.RawMessage `json:"data"`
}

// EncodeChecked is Encode with a version and a checksum, for files in which one wrong digit does harm.
func EncodeChecked(version int, v any) []byte {
	data := bytes.TrimSpace(Encode(v))
	return Encode(checked{version, crc32.ChecksumIEEE(data), data})
}

// DecodeChecked decodes what EncodeChecked has returned for the same version.
func DecodeChecked(text []byte, version int, v any) error {
	var c checked
	if err := Decode(text, &c); err != nil {
		return err
	}
	if c.Version != version {
		return fmt.Errorf("the file has version %d, and this release reads version %d", c.Version, version)
	}
	if c.CRC != crc32.ChecksumIEEE(c.Data) {
		return errors.New("the checksum does not match")
	}
	return Decode(c.Data, v)
}

// DecodeMaybeChecked is DecodeChecked for a file whose first format has no checksum. The value must have no field called data.
func DecodeMaybeChecked(text []byte, version int, v any) error {
	var c checked
	if json.Unmarshal(text, &c) == nil && c.Data != nil {
		return DecodeChecked(text, version, v)
	}
	return Decode(text, v)
}
