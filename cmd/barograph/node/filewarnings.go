package node

import "fmt"

// warnings returns the mistakes in the file that don't stop it from being loaded.
func (f *File) warnings() (all []string) {
	if f.zeroRetention {
		all = append(all, zeroRetention("barograph.retention.time", f.Barograph.Retention.Time))
	}
	for _, c := range f.jobs {
		if w := c.Warning(); w != "" {
			all = append(all, fmt.Sprintf("job %q: %s", c.JobName, w))
		}
	}
	return all
}

func zeroRetention(setting string, actual Duration) string {
	return fmt.Sprintf("%s is 0, which does not mean forever: samples are kept for %s; set a long retention, such as 100y", setting, actual)
}

// logWarnings logs the mistakes in a file that is being applied, and in the flags that override it.
func (n *Node) logWarnings(f *File) {
	shown := *f
	shown.zeroRetention = f.zeroRetention && n.cfg.Storage.Retention.Raw == 0
	warnings := shown.warnings()
	if n.cfg.given.zeroRetention {
		warnings = append(warnings, zeroRetention("--storage.retention", n.options.Retention.Time))
	}
	for _, w := range warnings {
		n.logger.Warn("A setting is probably a mistake", "warning", w)
	}
	for _, m := range f.missing {
		if m.Job == "" {
			n.logger.Error("This build lacks a kind of service discovery, so alerts are not sent to its Alertmanagers", "key", m.Key, "build_tag", m.Tag)
		} else {
			n.logger.Error("This build lacks a kind of service discovery, so its job is not scraped", "job", m.Job, "key", m.Key, "build_tag", m.Tag)
		}
	}
}
