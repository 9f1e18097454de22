package router

import (
	"context"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// own translates references of the router to those of this node's store.
type own struct {
	frame   frame.Frame  // has local references; owns the memory of its Refs, Histograms and Exemplars
	missing []series.Ref // series of the frame without a local reference
	created []series.Ref // series that this write has created in the store
}

func (o *own) clear() {
	clear(o.frame.Histograms)
	clear(o.frame.Exemplars)
	o.frame = frame.Frame{Refs: o.frame.Refs[:0], Histograms: o.frame.Histograms[:0], Exemplars: o.frame.Exemplars[:0]}
}

// append appends f, which has router references, to the local store, and first creates the series that the store lacks. If the
// store removes a series meanwhile, it tries once more. The samples of orphans are rejected with UnknownRef.
func (o *own) append(ctx context.Context, r *Router, f *frame.Frame) ([]frame.Rejected, error) {
	// The store may remove a new series until it has a sample, so the copy of its labels is needed until then.
	defer o.releaseCopies(r.table)

	rejected, err := o.once(ctx, r, f)
	if err != nil || !slices.ContainsFunc(rejected, isUnknownRef) {
		return rejected, err
	}

	var final []frame.Rejected
	var retry []int
	for _, x := range rejected {
		if isUnknownRef(x) && r.Labels(refAt(f, x.Index)) != nil {
			retry = append(retry, x.Index)
		} else {
			final = append(final, x)
		}
	}
	if len(retry) == 0 {
		return final, nil
	}

	slices.Sort(retry)
	rejected, err = o.once(ctx, r, subset(f, retry))
	if err != nil {
		return nil, err
	}
	for _, x := range rejected {
		final = append(final, frame.Rejected{Index: retry[x.Index], Reason: x.Reason})
	}
	return final, nil
}

// once translates the references and appends.
func (o *own) once(ctx context.Context, r *Router, f *frame.Frame) ([]frame.Rejected, error) {
	if !o.exchange(r.table, f) {
		if err := o.createMissing(ctx, r); err != nil {
			return nil, err
		}
		o.exchange(r.table, f) // What is still missing gets the reference zero, which the store rejects.
	}

	rejected, err := r.opts.Local.Append(ctx, &o.frame)
	for _, x := range rejected {
		if isUnknownRef(x) {
			r.metrics.lost.Inc()
			r.table.unsetLocal(refAt(f, x.Index), refAt(&o.frame, x.Index))
		}
	}
	return rejected, err
}

func (o *own) releaseCopies(t *table) {
	for _, ref := range o.created {
		t.releaseCopy(ref)
	}
	o.created = o.created[:0]
}

// exchange fills o.frame with the samples of f under local references. It returns false if some are unknown, which are then
// in o.missing.
func (o *own) exchange(t *table, f *frame.Frame) bool {
	refs, hs, es := o.frame.Refs, o.frame.Histograms, o.frame.Exemplars
	o.frame = *f
	o.missing = o.missing[:0]
	pages := *t.pages.Load()
	refs = slices.Grow(refs[:0], len(f.Refs))[:len(f.Refs)]
	for i, ref := range f.Refs {
		refs[i] = o.local(pages, ref)
	}
	hs = append(hs[:0], f.Histograms...)
	for i := range hs {
		hs[i].Ref = o.local(pages, hs[i].Ref)
	}
	es = append(es[:0], f.Exemplars...)
	for i := range es {
		es[i].Ref = o.local(pages, es[i].Ref)
	}
	o.frame.Refs, o.frame.Histograms, o.frame.Exemplars = refs, hs, es
	return len(o.missing) == 0
}

// local returns the local reference of a series. All references were found in the table during this call of Append, so their
// pages exist.
func (o *own) local(pages []*page, ref series.Ref) series.Ref {
	n := ref.Index()
	c := &pages[n/pageSeries].cells[n%pageSeries]
	local := series.Ref(c.local.Load())
	if local == 0 || !c.is(ref) {
		o.missing = append(o.missing, ref)
		return 0
	}
	return local
}

// maxCreateBytes is the approximate maximum size of labels passed to the local store at once, since their definitions are
// one record of its log.
const maxCreateBytes = 16 << 20

// createMissing creates the missing series in the local store, except for orphans, and records their references.
func (o *own) createMissing(ctx context.Context, r *Router) error {
	slices.Sort(o.missing)
	for rest := slices.Compact(o.missing); len(rest) > 0; {
		refs := make([]series.Ref, 0, len(rest))
		sets := make([]series.Labels, 0, len(rest))
		for bytes := 0; len(rest) > 0 && bytes < maxCreateBytes; rest = rest[1:] {
			if ls := r.Labels(rest[0]); ls != nil {
				refs = append(refs, rest[0])
				sets = append(sets, ls)
				bytes += len(ls)
			}
		}

		locals, err := r.opts.Local.Refs(ctx, nil, sets)
		if err != nil {
			return fmt.Errorf("look up series: %w", err)
		}
		for i, ref := range refs {
			r.table.setLocal(ref, locals[i])
		}
		o.created = append(o.created, refs...)
	}
	return nil
}
