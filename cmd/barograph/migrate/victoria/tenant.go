package victoria

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// CheckTenant returns an error if a URL of a VictoriaMetrics cluster does not select the tenant of --source.tenant, whose header
// VictoriaMetrics ignores. confirmed is false for any other URL: it may be that of a proxy that routes by the header.
func CheckTenant(address *url.URL, tenant string) (confirmed bool, _ error) {
	if tenant == "" {
		return true, nil
	}
	selected := Tenant(address)
	if selected == "" {
		return false, nil
	}

	// The project 0 may be left out.
	if strings.TrimSuffix(selected, ":0") == strings.TrimSuffix(tenant, ":0") {
		return true, nil
	}
	return false, fmt.Errorf("VictoriaMetrics ignores --source.tenant, and this URL selects another tenant than %q; "+
		"leave out the flag, and use a URL that ends in /select/%s/prometheus", tenant, url.PathEscape(tenant))
}

// Tenant returns the tenant in a URL of a VictoriaMetrics cluster, or "".
func Tenant(address *url.URL) string {
	segments := strings.Split(strings.Trim(address.Path, "/"), "/")
	if i := slices.Index(segments, "select"); i >= 0 && i < len(segments)-1 {
		return segments[i+1]
	}
	return ""
}
