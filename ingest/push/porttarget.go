package push

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/series"
)

// targetKey is the key of the saved target among the lists of groups. No push can name it, since its label is reserved.
const targetKey grouping.Group = "\x0a__target__\x00"

// Labels of the saved target that are not labels of its series. docs/internals/formats/push.md describes them.
const (
	jobNameLabel           = "__job_name__"
	nativeHistogramsLabel  = "__scrape_native_histograms__"
	classicHistogramsLabel = "__always_scrape_classic_histograms__"
	convertHistogramsLabel = "__convert_classic_histograms_to_nhcb__"
)

const (
	// targetInterval is the time between two checks for a target that another node has saved.
	targetInterval = time.Second
	// holdDown is how long a node does not restore a target that another node has replaced by one that is unknown here.
	// Otherwise the labels of all groups would change with each scrape while a new configuration is rolled out.
	holdDown = 5 * time.Minute
	// The saved target is forgotten once its job has had only other targets for targetExpiry.
	targetExpiry        = time.Hour
	targetCheckInterval = time.Minute
)

// PortTargetOptions are the options of a PortTarget. All are required.
type PortTargetOptions struct {
	// Lists stores the target, and replicates it in a cluster.
	Lists grouping.Lists
	// Targets returns the targets of a job that this node knows, and whether it scrapes any of them.
	Targets func(jobName string) (known []*job.Target, scrapes bool)
	// See is Gateway.See.
	See    func(*job.Target)
	Logger *slog.Logger
}

// PortTarget decides which scrape target is the push port, and so determines the labels of pushed series.
//
// A static target on this machine is known from the configuration. Any other is recognized when it is scraped, which only
// one node does, and not at once after a restart. So that node saves the target's labels and the name of its job with the
// lists of the groups, where all nodes read them. The job's other settings come from each node's own configuration.
//
// If several targets are push ports, the job that comes first in the configuration counts. Within a job, the saved
// target stays for as long as it is discovered.
type PortTarget struct {
	opts  PortTargetOptions
	woken chan struct{}

	mu struct {
		sync.Mutex
		jobs    []*job.Config
		static  *job.Target
		scraped *job.Target // found since the last check
		// usable is the last saved target whose job this node knew. The newest may be from another configuration.
		usable []byte
	}

	// The remaining fields belong to Run.
	saved      []byte
	replaced   []byte // the target before saved, during holdDown
	replacedAt time.Time
	checked    time.Time
	missing    time.Duration // how long the saved target has not been discovered
}

// NewPortTarget returns a PortTarget without jobs.
func NewPortTarget(opts PortTargetOptions) *PortTarget {
	return &PortTarget{opts: opts, woken: make(chan struct{}, 1)}
}

// SetJobs applies a configuration. static is the first of its static targets that is a push port of this node, or nil.
func (p *PortTarget) SetJobs(jobs []*job.Config, static *job.Target) {
	p.mu.Lock()
	p.mu.jobs, p.mu.static = jobs, static
	p.mu.Unlock()
	p.apply()
	p.wake()
}

// Scraped reports that a target has responded as a push port of this node or its cluster.
func (p *PortTarget) Scraped(t *job.Target) {
	p.mu.Lock()
	if old := p.mu.scraped; old == nil || position(p.mu.jobs, t) <= position(p.mu.jobs, old) {
		p.mu.scraped = t
	}
	p.mu.Unlock()
	p.wake()
}

// JobIsGone reports whether this node's configuration lacks the job of the saved target, or has no jobs at all. Unlike a target that
// is missing, that does not depend on service discovery. It may be called only after SetJobs.
func (p *PortTarget) JobIsGone() bool {
	p.mu.Lock()
	jobs := p.mu.jobs
	p.mu.Unlock()
	if len(jobs) == 0 {
		return true
	}

	saved := p.opts.Lists.Get(targetKey)
	if saved == nil {
		return false
	}
	list, err := grouping.DecodeList(saved)
	if err != nil {
		return false
	}
	name := string(list.Common.Get(jobNameLabel))
	return !slices.ContainsFunc(jobs, func(c *job.Config) bool { return c.JobName == name })
}

func (p *PortTarget) wake() {
	select {
	case p.woken <- struct{}{}:
	default:
	}
}

// Run saves the targets that this node finds, and applies those that others have saved, until ctx ends.
func (p *PortTarget) Run(ctx context.Context) {
	for {
		p.mu.Lock()
		jobs, scraped := p.mu.jobs, p.mu.scraped
		p.mu.scraped = nil
		p.mu.Unlock()
		var next <-chan time.Time
		if len(jobs) > 0 {
			p.reconcile(ctx, jobs, scraped)
			next = time.After(targetInterval)
		}
		select {
		case <-next:
		case <-p.woken:
		case <-ctx.Done():
			return
		}
	}
}

func (p *PortTarget) reconcile(ctx context.Context, jobs []*job.Config, scraped *job.Target) {
	p.refresh()
	saved := decodeTarget(p.saved, jobs)
	if p.replaced != nil && (time.Since(p.replacedAt) >= holdDown || saved != nil && p.discovered(saved)) {
		p.replaced = nil
	}
	switch {
	case scraped != nil && p.replaces(jobs, scraped, saved):
		p.save(ctx, encodeTarget(scraped))
	case saved != nil && p.expired(saved):
		p.save(ctx, nil)
	}
}

// refresh applies the saved target if it has changed.
func (p *PortTarget) refresh() {
	if saved := p.opts.Lists.Get(targetKey); !bytes.Equal(saved, p.saved) {
		p.saved, p.replaced, p.replacedAt, p.missing = saved, p.saved, time.Now(), 0
		p.apply()
	}
}

func (p *PortTarget) apply() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if saved := p.opts.Lists.Get(targetKey); saved == nil || decodeTarget(saved, p.mu.jobs) != nil {
		p.mu.usable = saved
	}
	t := decodeTarget(p.mu.usable, p.mu.jobs)
	if static := p.mu.static; static != nil && (t == nil || position(p.mu.jobs, static) <= position(p.mu.jobs, t)) {
		t = static
	}
	p.opts.See(t)
}

// replaces reports whether a target that was scraped should replace the saved one.
func (p *PortTarget) replaces(jobs []*job.Config, scraped, saved *job.Target) bool {
	at, encoded := position(jobs, scraped), encodeTarget(scraped)
	if at == len(jobs) || bytes.Equal(encoded, p.saved) || bytes.Equal(encoded, p.replaced) {
		return false
	}
	return saved == nil || at < position(jobs, saved) || at == position(jobs, saved) && !p.discovered(saved)
}

func (p *PortTarget) discovered(saved *job.Target) bool {
	known, _ := p.opts.Targets(saved.Config.JobName)
	return containsTarget(known, saved)
}

// expired reports whether the job of the saved target has been used for something else for long.
func (p *PortTarget) expired(saved *job.Target) bool {
	if time.Since(p.checked) < targetCheckInterval {
		return false
	}
	p.checked = time.Now()
	if known, scrapes := p.opts.Targets(saved.Config.JobName); !scrapes || containsTarget(known, saved) {
		p.missing = 0
		return false
	}
	p.missing += targetCheckInterval
	return p.missing >= targetExpiry
}

func (p *PortTarget) save(ctx context.Context, encoded []byte) {
	if err := p.opts.Lists.Put(ctx, targetKey, encoded); err != nil && ctx.Err() == nil {
		p.opts.Logger.Warn("Could not save which scrape target is the push port; pushed series keep their labels until a retry succeeds", "err", err)
	}
	p.refresh()
}

func containsTarget(known []*job.Target, t *job.Target) bool {
	encoded := encodeTarget(t)
	return slices.ContainsFunc(known, func(k *job.Target) bool { return bytes.Equal(encodeTarget(k), encoded) })
}

// position returns the index of a target's job, or len(jobs) if there is no such job.
func position(jobs []*job.Config, t *job.Target) int {
	if i := slices.IndexFunc(jobs, func(c *job.Config) bool { return c.JobName == t.Config.JobName }); i >= 0 {
		return i
	}
	return len(jobs)
}

// encodeTarget encodes what a view needs of a target. The result is a valid list without series.
func encodeTarget(t *job.Target) []byte {
	b := labels.NewBuilder(group.NewView(t).TargetLabels())
	b.Set(jobNameLabel, t.Config.JobName)
	b.Set(nativeHistogramsLabel, strconv.FormatBool(t.NativeHistograms))
	b.Set(classicHistogramsLabel, strconv.FormatBool(t.ClassicHistograms))
	b.Set(convertHistogramsLabel, strconv.FormatBool(t.ConvertHistograms))
	return grouping.List{Common: series.FromLabels(nil, b.Labels())}.Append(nil)
}

// decodeTarget returns a target that is only fit for a view. It returns nil if there is none, or its job is unknown.
func decodeTarget(encoded []byte, jobs []*job.Config) *job.Target {
	list, err := grouping.DecodeList(encoded)
	if err != nil {
		return nil // The next scrape replaces it.
	}
	scratch := labels.NewScratchBuilder(8)
	all := list.Common.Labels(&scratch)
	i := slices.IndexFunc(jobs, func(c *job.Config) bool { return c.JobName == all.Get(jobNameLabel) })
	if i < 0 {
		return nil
	}
	return &job.Target{
		Config:            jobs[i],
		Public:            labels.NewBuilder(all).Del(jobNameLabel, nativeHistogramsLabel, classicHistogramsLabel, convertHistogramsLabel).Labels(),
		NativeHistograms:  all.Get(nativeHistogramsLabel) == "true",
		ClassicHistograms: all.Get(classicHistogramsLabel) == "true",
		ConvertHistograms: all.Get(convertHistogramsLabel) == "true",
	}
}
