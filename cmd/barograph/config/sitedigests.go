package config

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v3"
)

// SiteDigests returns digests of the settings that a standby should share with its primary, by their names. They cover neither
// secrets, nor comments, nor the paths of rule files.
func (f *File) SiteDigests() map[string]string {
	var jobs []string
	for _, job := range f.jobs {
		jobs = append(jobs, job.JobName)
	}
	slices.Sort(jobs)

	own, global := &f.Barograph, f.Global
	if follow := f.Follow(); follow != nil && follow.IsActive() {
		global.ExternalLabels = f.alertLabels()
	}
	return map[string]string{
		"the section global, which has the external labels": digest(global),
		"their rule files":                   f.rulesDigest(),
		"their scrape jobs":                  digest([]any{f.ScrapeConfigs, jobs}),
		"the section alerting":               digest(f.Alerting),
		"remote_write":                       digest([]any{f.RemoteWrite, own.RemoteWrite}),
		"receive_relabel_configs":            digest(f.Receive),
		"the section otlp":                   digest(f.OTLP),
		"barograph.limits":                   digest(own.Limits),
		"barograph.ha":                       digest(own.HA),
		"barograph.push":                     digest(own.Push),
		"barograph.access":                   digest(own.Access),
		"their retention rules":              digest(own.Retention.Rules),
		"whether they have barograph.backup": digest(f.hasBackup),
	}
}

// ActiveDigests is SiteDigests for the settings on which two active sites must agree, or their alerts would differ.
func (f *File) ActiveDigests() map[string]string {
	return map[string]string{"the external labels of their alerts": digest(f.alertLabels()), "their rule files": f.rulesDigest()}
}

// alertLabels returns the external labels as alert_relabel_configs leaves them. The replica label of an HA pair is usually dropped.
func (f *File) alertLabels() map[string]string {
	if f.alerting == nil {
		return f.ExternalLabels().Map()
	}
	b := labels.NewBuilder(f.ExternalLabels())
	for _, c := range f.alerting.AlertRelabelConfigs {
		relabel.ProcessBuilder(b, c) // A rule that drops the alert changes no label, and may keep other alerts.
	}
	return b.Labels().Map()
}

func (f *File) rulesDigest() string {
	var groups []string
	for _, file := range f.rules {
		for _, g := range file.Groups {
			groups = append(groups, fmt.Sprint(file.Mode, digest(parsed([]byte(g.YAML)))))
		}
	}
	slices.Sort(groups)
	return digest(groups)
}

// digest hashes the YAML of a value, regardless of its style and the order of its keys.
func digest(v any) string {
	text, _ := yaml.Marshal(v) // File.String marshals the same types.
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parsed(text)))
	return hex.EncodeToString(sum[:8])
}

// parsed returns YAML as maps and lists, or the text itself if it is invalid.
func parsed(text []byte) (v any) {
	if yaml.Unmarshal(text, &v) != nil {
		return string(text)
	}
	return v
}
