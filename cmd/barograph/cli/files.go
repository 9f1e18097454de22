package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/barograph-db/barograph/ruler/rules"
)

const (
	// Stdin is the standard input as the name of a file.
	Stdin = "/dev/stdin"
	// MaxDashboardBytes is the size of the largest Grafana dashboard that a command reads.
	MaxDashboardBytes = 64 << 20
)

// ReadRuleFile reads the groups of a file into a namespace.
func ReadRuleFile(path, namespace string, o rules.Options) ([]*rules.Group, error) {
	texts, err := rules.ReadFile(path, o)
	if err != nil {
		return nil, err
	}
	return ParseRuleGroups(namespace, texts, o)
}

// ParseRuleGroups parses groups into a namespace.
func ParseRuleGroups(namespace string, texts []rules.Text, o rules.Options) (groups []*rules.Group, err error) {
	groups = make([]*rules.Group, len(texts))
	for i, t := range texts {
		if groups[i], err = rules.Parse(namespace, t, o); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

// WriteSecret creates the file of --file, which only its owner can read. It never replaces one.
func WriteSecret(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("--file: %w", err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("--file: %s already exists; choose another name, or delete it first", path)
	} else if err != nil {
		return fmt.Errorf("--file: %w", err)
	}

	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("--file: %w", errors.Join(err, os.Remove(path)))
	}
	return nil
}
