package client

import (
	"fmt"
	"io"
	"os"

	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// CheckFiles returns an error for the first file with credentials, a header or TLS material that can't be read. The files of
// cloud providers are not checked; their libraries report them with the first request.
func (c *Config) CheckFiles() error {
	for _, f := range secretfile.Files(&c.entry.HTTPClient) {
		if err := checkReadable(f.Path); err != nil {
			return fmt.Errorf("%s: %w", printable(f.Key), err)
		}
	}
	return nil
}

func checkReadable(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	_, err = io.Copy(io.Discard, io.LimitReader(f, 1)) // A directory can be opened, but not read.
	return err
}
