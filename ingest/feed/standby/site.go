package standby

import "encoding/json"

// Site is what a cluster records about switches between itself and another site. Package site changes it.
type Site struct {
	// RemoteWrite is what the former primary still had to send when this site was promoted.
	RemoteWrite json.RawMessage `json:"remoteWrite,omitempty"`
}
