package ops

import (
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/tables"
)

// A loss is a reading that has removed more than a tenth of a table. The table's max-removal allows up to half by default.
type loss struct {
	table   string
	warning string // name in Warnings
	at      time.Time
}

// warnOfLoss sets a warning if the import of a reading was a loss. A table has at most two such warnings: for the newest loss,
// and for the oldest, whose version has the entries from before all losses.
func (s *Sources) warnOfLoss(r tables.ImportResult) {
	had := r.Removed + r.Changed + r.Unchanged
	if r.Removed*10 <= had {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := slices.IndexFunc(s.losses, func(l loss) bool { return l.table == r.Table })
	if oldest >= 0 {
		kept := s.losses[oldest]
		s.dropLossesLocked(func(l loss) bool { return l.table == r.Table && l != kept })
	}
	// The name does not begin with "source:", which would count as a source that cannot be followed.
	warning := fmt.Sprintf("table %s has lost entries in version %d", r.Table, r.Version)
	s.losses = append(s.losses, loss{r.Table, warning, time.Now()})
	s.Warnings.Set(warning, Errorf(BadData, "a reading of its source removed %d of %d entries", r.Removed, had).
		Advise("if that is wrong, mend the source; to bring them back until the next reading: "+
			"postraft table restore %s --at-version %d --force", r.Table, r.Was))
}

// forgetLosses removes the warnings that are a day old.
func (s *Sources) forgetLosses() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropLossesLocked(func(l loss) bool { return time.Since(l.at) >= dict.Day })
}

func (s *Sources) dropLossesLocked(drop func(loss) bool) {
	s.losses = slices.DeleteFunc(s.losses, func(l loss) bool {
		if !drop(l) {
			return false
		}
		s.Warnings.Set(l.warning, nil)
		return true
	})
}
