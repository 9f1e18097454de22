package ledger

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
)

// LabelSet has labels as alternating names and values, sorted by name.
type LabelSet []string

func labelSet(ls labels.Labels) LabelSet {
	out := make(LabelSet, 0, 2*ls.Len())
	ls.Range(func(l labels.Label) { out = append(out, l.Name, l.Value) })
	return out
}

func (s LabelSet) labels() labels.Labels {
	b := labels.NewScratchBuilder(len(s) / 2)
	for i := 0; i+1 < len(s); i += 2 {
		b.Add(strings.Clone(s[i]), strings.Clone(s[i+1]))
	}
	b.Sort()
	return b.Labels()
}

// Alert is the encoded form of an alert.Alert.
type Alert struct {
	Labels          LabelSet    `json:"labels"`
	Annotations     LabelSet    `json:"annotations,omitempty"`
	State           alert.State `json:"state"`
	Value           number      `json:"value"`
	ActiveAt        int64       `json:"activeAt,omitempty"`
	FiredAt         int64       `json:"firedAt,omitempty"`
	ResolvedAt      int64       `json:"resolvedAt,omitempty"`
	KeepFiringSince int64       `json:"keepFiringSince,omitempty"`
	LastSentAt      int64       `json:"lastSentAt,omitempty"`
	ValidUntil      int64       `json:"validUntil,omitempty"`
	Gap             int64       `json:"gap,omitempty"`
}

func encodeAlert(a *alert.Alert) Alert {
	return Alert{
		Labels: labelSet(a.Labels), Annotations: labelSet(a.Annotations), State: a.State, Value: number(a.Value),
		ActiveAt: a.ActiveAt, FiredAt: a.FiredAt, ResolvedAt: a.ResolvedAt,
		KeepFiringSince: a.KeepFiringSince, LastSentAt: a.LastSentAt, ValidUntil: a.ValidUntil, Gap: a.Gap,
	}
}

func (a *Alert) decode() *alert.Alert {
	return &alert.Alert{
		Labels: a.Labels.labels(), Annotations: a.Annotations.labels(), State: a.State, Value: float64(a.Value),
		ActiveAt: a.ActiveAt, FiredAt: a.FiredAt, ResolvedAt: a.ResolvedAt,
		KeepFiringSince: a.KeepFiringSince, LastSentAt: a.LastSentAt, ValidUntil: a.ValidUntil, Gap: a.Gap,
	}
}

// number is a float64 that JSON can hold: NaN and infinities are strings.
type number float64

// MarshalJSON implements json.Marshaler.
func (n number) MarshalJSON() ([]byte, error) {
	text := strconv.FormatFloat(float64(n), 'g', -1, 64)
	if f := float64(n); math.IsNaN(f) || math.IsInf(f, 0) {
		text = strconv.Quote(text)
	}
	return []byte(text), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(text []byte) error {
	f, err := strconv.ParseFloat(strings.Trim(string(text), `"`), 64)
	*n = number(f)
	return err
}

// Changes returns how the alerts of a rule differ from the previous ones. Both are sorted by labels, and unchanged alerts
// are the same pointer. ok is false if nothing differs.
func Changes(before, after []*alert.Alert) (c Change, ok bool) {
	for b, a := range alert.Pairs(before, after) {
		switch {
		case a == nil:
			c.Gone = append(c.Gone, labelSet(b.Labels))
		case a != b:
			c.Put = append(c.Put, encodeAlert(a))
		}
	}
	return c, len(c.Put)+len(c.Gone) > 0
}

// with returns the alerts after applying the change.
func (c *Change) with(before []*alert.Alert) []*alert.Alert {
	changed := make(map[string]*alert.Alert, len(c.Put)+len(c.Gone))
	var buf [1024]byte
	for _, gone := range c.Gone {
		changed[string(gone.labels().Bytes(buf[:]))] = nil
	}
	after := make([]*alert.Alert, 0, len(before)+len(c.Put))
	for i := range c.Put {
		a := c.Put[i].decode()
		changed[string(a.Labels.Bytes(buf[:]))] = a
		after = append(after, a)
	}
	for _, a := range before {
		if _, ok := changed[string(a.Labels.Bytes(buf[:]))]; !ok {
			after = append(after, a)
		}
	}
	sortAlerts(after)
	return slices.CompactFunc(after, func(a, b *alert.Alert) bool { return labels.Equal(a.Labels, b.Labels) })
}
