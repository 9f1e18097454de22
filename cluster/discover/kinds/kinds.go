package kinds

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/discovery"
	_ "github.com/prometheus/prometheus/discovery/consul" // consul_sd_configs
	_ "github.com/prometheus/prometheus/discovery/dns"    // dns_sd_configs
	_ "github.com/prometheus/prometheus/discovery/file"   // file_sd_configs
	_ "github.com/prometheus/prometheus/discovery/http"   // http_sd_configs
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

const suffix = "_sd_configs"

// optional are the kinds that build tags add, by their package in Prometheus, which the tag is named after.
var optional = map[string][]string{
	"aws":   {"aws", "ec2", "ecs", "elasticache", "lightsail", "msk", "rds"},
	"azure": {"azure"}, "digitalocean": {"digitalocean"}, "eureka": {"eureka"}, "gce": {"gce"}, "hetzner": {"hetzner"}, "ionos": {"ionos"},
	"kubernetes": {"kubernetes"}, "linode": {"linode"}, "marathon": {"marathon"},
	"moby":  {"docker", "dockerswarm"},
	"nomad": {"nomad"}, "oci": {"oci"}, "openstack": {"openstack"}, "outscale": {"outscale"}, "ovhcloud": {"ovhcloud"}, "puppetdb": {"puppetdb"},
	"scaleway": {"scaleway"}, "stackit": {"stackit"}, "triton": {"triton"}, "uyuni": {"uyuni"}, "vultr": {"vultr"},
	"xds":       {"kuma"},
	"zookeeper": {"nerve", "serverset"},
}

// Missing is a key for a kind of Prometheus that this build lacks.
type Missing struct {
	Key string // such as kubernetes_sd_configs
	Tag string // the build tag that adds it
	// Job is the job_name beside the key; empty for Alertmanagers.
	Job string
	// File and Line are where the key is. File is empty for the configuration file itself.
	File string
	Line int
}

// Err returns the error for checks of the configuration.
func (m Missing) Err() error {
	err := &yamlfile.Error{Line: m.Line, Text: m.Key + " is not in this build of Barograph; " +
		"build it with -tags " + m.Tag + ", or with -tags all_sd for all kinds of discovery"}
	if m.File != "" {
		return yamlfile.In(m.File, err)
	}
	return err
}

// Strip removes the keys of kinds that this build lacks from a mapping, so that the rest can be decoded, and returns them.
func Strip(n *yaml.Node) (missing []Missing) {
	var rest []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if tag := missingTag(key.Value); tag != "" {
			missing = append(missing, Missing{Key: key.Value, Tag: tag, Line: key.Line})
		} else {
			rest = append(rest, key, n.Content[i+1])
		}
	}
	n.Content = rest
	return missing
}

// missingTag returns the build tag that adds the kind of a key such as kubernetes_sd_configs. It is empty if the build
// has the kind, or if there is no such kind.
func missingTag(key string) string {
	kind, ok := strings.CutSuffix(key, suffix)
	if !ok || slices.Contains(discovery.RegisteredConfigNames(), kind) {
		return ""
	}
	for name, kinds := range optional {
		if slices.Contains(kinds, kind) {
			return "enable_" + name + "_sd"
		}
	}
	return ""
}
