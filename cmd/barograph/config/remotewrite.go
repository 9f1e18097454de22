package config

import (
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
)

// RemoteWrite is barograph.remote_write. A reload changes it.
type RemoteWrite struct {
	// Enabled turns the top-level key remote_write on or off. By default it is on, except in a cluster or data directory
	// that was created by a release that ignored the key.
	Enabled *bool `yaml:"enabled,omitempty"`
}

// readRemoteWrite parses the entries of remote_write. An invalid entry is no error of the file.
func (f *File) readRemoteWrite() {
	f.destinations, f.invalidDestinations = client.Parse(f.RemoteWrite.node, f.dir, f.Global.nameValidation())
	for _, c := range f.destinations {
		c.ExternalLabels = f.ExternalLabels()
		for _, key := range c.Unused() {
			f.unused = append(f.unused, fmt.Sprintf("%s of remote_write %q", key, c.ID()))
		}
	}
}

// RemoteWriteEntries returns the entries of remote_write, the invalid ones last. It checks the files that they name, so the result
// may differ from call to call.
func (f *File) RemoteWriteEntries() []sender.Entry {
	var all []sender.Entry
	for _, c := range f.destinations {
		if err := c.CheckFiles(); err != nil {
			all = append(all, sender.Entry{ID: c.ID(), Variant: c.Variant(), Err: err})
		} else {
			all = append(all, sender.Entry{ID: c.ID(), Variant: c.Variant(), Config: c})
		}
	}
	for _, e := range f.invalidDestinations {
		all = append(all, sender.Entry{ID: entryName(e), Variant: e.Variant, Err: e})
	}
	return all
}

func entryName(e *client.EntryError) string {
	if e.ID == "" {
		return fmt.Sprint("line ", e.Line)
	}
	return e.ID
}

// checkRemoteWrite returns an error for each entry that a node would leave out, and a warning if only a file is missing. If
// sending is turned off, there are only warnings.
func (f *File) checkRemoteWrite() (warnings []string, err error) {
	for _, c := range f.destinations {
		if err := c.CheckFiles(); err != nil {
			warnings = append(warnings, fmt.Sprintf("remote_write %q is left out until its files can be read: %s", c.ID(), err))
		}
	}
	var errs []error
	for _, e := range f.invalidDestinations {
		errs = append(errs, fmt.Errorf("remote_write %q can't be used: %s", entryName(e), e.Error()))
	}
	if len(f.destinations) > sender.MaxDestinations {
		errs = append(errs, fmt.Errorf("remote_write: only the first %d entries take effect", sender.MaxDestinations))
	}
	if enabled := f.Barograph.RemoteWrite.Enabled; enabled == nil || *enabled || len(f.destinations)+len(errs) == 0 {
		return warnings, errors.Join(errs...)
	}
	for _, err := range errs {
		warnings = append(warnings, err.Error())
	}
	return slices.Insert(warnings, 0, "remote_write has no effect, because barograph.remote_write.enabled is false"), nil
}
