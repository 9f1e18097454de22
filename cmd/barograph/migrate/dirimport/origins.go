package dirimport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/promdata"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/victoria"
	"github.com/barograph-db/barograph/storage/series"
)

// maxNamedTenants is how many tenants an error names.
const maxNamedTenants = 5

// separateTenants applies TenantLabel, or returns an error if the series of several tenants would be mixed.
func (im *importer) separateTenants() error {
	var tenants []string
	for _, data := range im.prometheus {
		if tenants = append(tenants, data.Tenants()...); im.TenantLabel != "" {
			data.LabelTenants(im.TenantLabel)
		}
	}
	slices.Sort(tenants)
	switch tenants = slices.Compact(tenants); {
	case im.TenantLabel != "" && len(tenants) == 0:
		return fmt.Errorf("--tenant-label: no block names a tenant; use --label=%s=NAME, or give the directory that has the tenants' folders", im.TenantLabel)
	case len(tenants) > 1 && im.TenantLabel == "" && !im.MergeSources:
		return fmt.Errorf("nothing was sent: the blocks belong to %d tenants, such as %q. Keep their series apart with --tenant-label=NAME, "+
			"import one tenant's folder at a time, or merge them with --merge-sources", len(tenants), tenants[:min(len(tenants), maxNamedTenants)])
	}

	if im.Source != nil {
		tenants = append(tenants, cmp.Or(im.Source.Tenant, victoria.Tenant(im.Source.URL)))
	}
	if warning := im.tenantWarning(tenants); warning != "" {
		im.warn("%s", warning)
	}
	return nil
}

// soleTenants are the names that servers use if they have only one tenant.
var soleTenants = []string{"", "0", "0:0", "anonymous", "fake"}

// tenantWarning says if nothing keeps the series of some tenants apart from those of others.
func (o *Options) tenantWarning(tenants []string) string {
	for _, tenant := range tenants {
		label := "" // with which the source tells several tenants apart
		if tenant == "multitenant" {
			label = "vm_account_id"
		} else if strings.Contains(tenant, "|") {
			label = "__tenant_id__"
		}

		switch {
		case o.MergeSources, o.TenantLabel != "", slices.Contains(soleTenants, tenant):
		case label != "" && slices.Contains(o.DropLabels, label):
			return fmt.Sprintf("without the label %s, equal series of different tenants are merged", label)
		case label == "" && o.Labels.IsEmpty():
			return fmt.Sprintf("no label marks the series of the tenant %q. If you import other tenants as the same user, "+
				"equal series are merged; --label=tenant=NAME keeps them apart", tenant)
		}
	}
	return ""
}

// origin names the server that has written a run, without the labels that the user has asked to drop or replace.
func (im *importer) origin(r promdata.Run) string {
	if r.External.IsEmpty() {
		return r.Dir
	}
	b := labels.NewBuilder(r.External).Del(im.DropLabels...)
	im.Labels.Range(func(l labels.Label) { b.Del(l.Name) })
	return b.Labels().String()
}

// mixed is told of each series that has samples from two origins. It warns once.
func (im *importer) mixed(ls series.Labels, a, b string) {
	if im.MergeSources || im.warnedOfMixing {
		return
	}
	im.warnedOfMixing = true
	advice := "import each directory with its own --label"
	if strings.HasPrefix(a, "{") && strings.HasPrefix(b, "{") && !im.ExportLabels {
		advice = "use --export-labels if the series has a label of the same name as an external one, or import each block with its own --label"
	}
	im.warn("merging series that both %s and %s have, such as %s. To keep them apart, %s. If they are the same series, "+
		"--merge-sources turns this warning off", a, b, ls, advice)
}
