package trust

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
)

// maxKeys is more than a rotation needs. A packet that can't be decrypted is tried with all keys.
const maxKeys = 8

// parseKeys parses keys that have one of some lengths in bytes. Errors have the number of the line, and nothing of the key.
func parseKeys(text []byte, lengths ...int) (keys [][]byte, err error) {
	number := 0
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte{'\n'}), []byte{'\r'}, []byte{'\n'})
	for line := range bytes.Lines(text) {
		number++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.Strict().AppendDecode(nil, line)
		if err != nil {
			return nil, fmt.Errorf("line %d is not base64, or has several keys; each needs a line of its own", number)
		}
		if n := len(key); !slices.Contains(lengths, n) {
			if _, err := hex.DecodeString(string(line)); err == nil {
				return nil, fmt.Errorf("the key on line %d is in hexadecimal, and not base64, as `openssl rand -base64 32` writes it", number)
			}
			return nil, fmt.Errorf("the key on line %d has %d bytes; `openssl rand -base64 32` makes one of the right length", number, n)
		}
		for _, other := range keys {
			if bytes.Equal(other, key) {
				return nil, fmt.Errorf("the key on line %d is a duplicate", number)
			}
		}
		if keys = append(keys, key); len(keys) > maxKeys {
			return nil, fmt.Errorf("more than %d keys", maxKeys)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("the file has no keys")
	}
	return keys, nil
}
