package secretfile

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"
)

// secretKeys name files with the credentials of an HTTP client.
var secretKeys = []string{
	"username_file", "password_file", "credentials_file", "bearer_token_file", "client_secret_file", "client_certificate_key_file",
}

// CheckText returns an error for each file with credentials or a header that a valid document names, at any depth, and that is not
// text. Relative paths begin in dir. Files that can't be opened are ignored, since they may appear later.
func CheckText(doc *yaml.Node, dir string) error {
	var errs []error
	eachSecretFile(doc, func(key, path string) {
		if err := CheckFile(config.JoinDir(dir, path)); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		}
	})
	return errors.Join(errs...)
}

// CheckFile returns an error if a regular file can be opened, but has no secret that Read accepts.
func CheckFile(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // Reading a pipe would block, or use up its secret.
	}
	if _, err := Read(path); !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

// eachSecretFile calls visit with the key and the path of each such file below a node.
func eachSecretFile(n *yaml.Node, visit func(key, path string)) {
	if n == nil {
		return
	}
	if n.Kind != yaml.MappingNode {
		for _, child := range n.Content {
			eachSecretFile(child, visit)
		}
		return
	}

	for pair := range slices.Chunk(n.Content, 2) {
		var headers config.Headers
		var path string
		switch key, value := pair[0].Value, pair[1]; {
		case key == "http_headers" && value.Decode(&headers) == nil:
			for _, name := range slices.Sorted(maps.Keys(headers.Headers)) {
				for _, file := range headers.Headers[name].Files {
					visit(key, file)
				}
			}
		case slices.Contains(secretKeys, key) && value.Decode(&path) == nil:
			visit(key, path)
		default:
			eachSecretFile(value, visit)
		}
	}
}
