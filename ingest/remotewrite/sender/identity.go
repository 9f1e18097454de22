package sender

import "slices"

// identify gives entries without a name that share a URL their own IDs. One of them is identified by the URL alone, as a single
// entry is, and the others by the URL and their variant. An entry keeps the queue that it has, so its ID depends neither on the
// order of the entries nor on whether the others are still there.
func identify(entries []Entry, queues map[string]queue) []Entry {
	entries = slices.Clone(entries)
	long := func(e Entry) string { return e.ID + " #" + e.Variant }
	for i, e := range entries {
		if _, has := queues[keyOf(long(e))]; has && e.Variant != "" {
			entries[i].ID = long(e)
		}
	}
	variants := map[string]string{} // of the entry that holds each ID
	for _, e := range entries {
		if _, taken := variants[e.ID]; !taken || e.Variant != "" && queues[keyOf(e.ID)].Variant == e.Variant {
			variants[e.ID] = e.Variant
		}
	}
	for i, e := range entries {
		if e.Variant != "" && e.Variant != variants[e.ID] {
			entries[i].ID = long(e)
		}
	}
	return entries
}
