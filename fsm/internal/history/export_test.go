package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The tests are in package history_test, because they drive the history through package fsm. This file gives them access.

const (
	DefaultMaxChanges = defaultMaxChanges
	RecordOverhead    = recordOverhead
	Recent            = recent
)

var (
	ImportWays  = imports
	RecordsAt   = recordsAt
	HasRenameAt = hasRenameAt
)

// Limits are the fields of limits.
type Limits struct{ MaxChanges, MaxOlder, MaxDropped, MaxSpared, MaxAll int64 }

func (h *History) Limits() Limits {
	return Limits{MaxChanges: h.maxChanges, MaxOlder: h.maxOlder, MaxDropped: h.maxDropped, MaxSpared: h.maxSpared, MaxAll: h.maxAll}
}

func (h *History) SetLimits(l Limits) {
	h.limits = limits{maxChanges: l.MaxChanges, maxOlder: l.MaxOlder, maxDropped: l.MaxDropped, maxSpared: l.MaxSpared, maxAll: l.MaxAll}
}

func (h *History) SetMaxChanges(size int64) { h.maxChanges = size }

func (h *History) ChangesSize() int64       { return h.usage[classChange] }
func (h *History) ProtectedSize() int64     { return h.usage[classProtected] }
func (h *History) OlderVersionsSize() int64 { return h.usage[classOlderVersion] }

func (h *History) TotalSize() int64 {
	total := int64(0)
	for _, size := range h.usage {
		total += size
	}
	return total
}

// CheckLimits returns an error if the history exceeds a limit beside tables of this many bytes.
func (h *History) CheckLimits(tables int64) error {
	u := h.usage
	changes := u[classChange] + u[classCache]
	lastVersionsBesideTables := max(0, u[classLastVersion]+u[classProtected]-h.maxProtected())
	versions := lastVersionsBesideTables + u[classOlderVersion]
	if u[classChange] > h.maxChanges || changes > h.maxChanges+h.maxChanges/cacheShare ||
		u[classOlderVersion] > h.maxOlder || u[classProtected] > h.maxProtected() ||
		h.maxAll > 0 && versions > 0 && tables+changes+versions > h.maxAll {
		return fmt.Errorf("the usage is %v, and the limits are %+v", u, h.limits)
	}
	return nil
}

// Describe returns all that a History holds or has derived.
func (h *History) Describe() string {
	var text strings.Builder
	fmt.Fprintln(&text, h.completeSince, h.usage, slices.Sorted(maps.Keys(h.protected)))
	for _, name := range h.Names() {
		t := h.tables[name]
		fmt.Fprintln(&text, name, t.name, t.completeSince, t.newestChange, t.lastVersion)
		for _, r := range t.records {
			fmt.Fprintln(&text, r.Index, r.Time.UnixNano(), r.Origin, r.flags(), string(r.Key), len(r.Old), len(r.New))
			if r.Before != nil {
				fmt.Fprintln(&text, r.Before.Digest(), r.Before.Type, r.Before.Version, r.Before.Settings)
			}
		}
	}
	return text.String()
}

// Records returns the records of the table at a position, for a test to damage them.
func (s *Saved) Records(position int) []Record { return s.tables[position].records }
