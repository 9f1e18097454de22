package upgrade

import (
	"encoding/json"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const maxTenureBytes = 1 << 10

// Tenure says for how long a release has run on a node, without any other in between. It is kept in a file that earlier releases
// delete when they start.
type Tenure struct {
	Protocol uint8     `json:"protocol"`
	Since    time.Time `json:"since"`
	// FirstStart is set if the tenure begins with this start.
	FirstStart bool `json:"-"`
}

// ReadTenure returns the tenure of the release with a protocol version. In any doubt it begins now, which only prolongs a trial.
func ReadTenure(fs vfs.FS, path string, protocol uint8) Tenure {
	var t Tenure
	text, err := durable.Read(fs, path, maxTenureBytes)
	if err != nil || json.Unmarshal(text, &t) != nil || t.Protocol != protocol {
		return Tenure{Protocol: protocol, Since: time.Now().UTC(), FirstStart: true}
	}
	return t
}

// Save writes the tenure.
func (t Tenure) Save(fs vfs.FS, path string) error {
	return durable.Replace(fs, path, durable.Encode(t))
}
