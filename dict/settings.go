package dict

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// CacheWriteDeadline is the write deadline of a table with max-entries or expire-after that has no write-deadline, and of a
// cache that a daemon such as verify(8) or smtp(8) has created. It is short because the daemon does nothing else while it waits for
// a write.
const CacheWriteDeadline = 100 * time.Millisecond

// Limits of Settings. All nodes must use the same ones, so a change needs a new level of commands (fsm.Level).
const (
	maxEntriesLimit  = 1 << 40
	minExpireAfter   = time.Second
	maxExpireAfter   = 3660 * Day
	minWriteDeadline = 10 * time.Millisecond
	maxWriteDeadline = 5 * time.Second
	minMaxStaleness  = 100 * time.Millisecond
	maxMaxStaleness  = 3660 * Day
)

// Day is 24 hours.
const Day = 24 * time.Hour

// Settings are the settings of one raft table. Zero means that a setting is not set. In JSON, which the log and snapshots
// have, durations are in nanoseconds.
type Settings struct {
	// With more entries, those whose last write is the oldest are removed.
	MaxEntries int64 `json:"max_entries,omitzero" api:"max_entries"`

	// Entries are removed this long after their last write.
	ExpireAfter time.Duration `json:"expire_after,omitzero" api:"expire_after_ms"`

	// Time limit for the answer to an update or delete of Postfix.
	WriteDeadline time.Duration `json:"write_deadline,omitzero" api:"write_deadline_ms"`

	// Lookups fail with ErrRetry on a node without contact to a leader for this long.
	MaxStaleness time.Duration `json:"max_staleness,omitzero" api:"max_staleness_ms"`

	// How many percent of the entries an import may remove; 0 means defaultMaxRemoval.
	MaxRemoval int `json:"max_removal,omitzero" api:"max_removal_percent"`

	// The table is for Postfix with smtputf8_enable = no, see SourceOptions. Only an import changes this setting, because the
	// stored keys must be folded to fit.
	NoUTF8 bool `json:"no_utf8,omitzero" api:"no_utf8,omitzero"`

	// What happens to a change of the table that would break mail.
	OnProblem ProblemPolicy `json:"on_problem,omitzero" api:"on_problem,omitzero"`
}

// A SettingsChange changes those settings that are not nil. A pointer to zero removes the setting. Each field
// stands for the field of Settings that has its name.
type SettingsChange struct {
	MaxEntries    *int64         `json:"max_entries,omitempty"`
	ExpireAfter   *time.Duration `json:"expire_after,omitempty"`
	WriteDeadline *time.Duration `json:"write_deadline,omitempty"`
	MaxStaleness  *time.Duration `json:"max_staleness,omitempty"`
	MaxRemoval    *int           `json:"max_removal,omitempty"`
	OnProblem     *ProblemPolicy `json:"on_problem,omitempty"`
}

// IsCache reports whether entries are removed automatically, because the table has max-entries or expire-after.
func (s Settings) IsCache() bool { return s.MaxEntries > 0 || s.ExpireAfter > 0 }

// IsPostfixCache reports whether the settings are those of a table that verify(8) or postscreen(8) has created: a limit, together with
// CacheWriteDeadline. Postfix can fill such a table again. It is false for an operator's table whose entries expire, and therefore also
// for a cache that an operator has created, which only the configuration of the relays identifies.
func (s Settings) IsPostfixCache() bool {
	return s.IsCache() && s.WriteDeadline == CacheWriteDeadline
}

// MayBePostfixCache reports whether the settings have either sign of IsPostfixCache. It is also true for a block list whose entries expire,
// and for a table of aliases that postmap(1) has created and that was stored with such a sign. So it is no reason to leave a table out of a
// backup or an edit.
func (s Settings) MayBePostfixCache() bool {
	return s.IsCache() || s.WriteDeadline == CacheWriteDeadline
}

// WriteWithin returns the time limit for the answer to an update or delete.
func (s Settings) WriteWithin() time.Duration {
	if s.WriteDeadline == 0 && s.IsCache() {
		return CacheWriteDeadline
	}
	return cmp.Or(s.WriteDeadline, maxWriteDeadline)
}

const (
	defaultMaxRemoval = 50 // percent
	smallTable        = 20 // from a table with fewer entries an import may remove any number, but not all
)

// HasRemovalLimit reports whether TooMuchRemoved applies to imports. An explicit max-removal of 100% lifts every limit.
func (s Settings) HasRemovalLimit() bool { return s.MaxRemoval != 100 }

// TooMuchRemoved returns why an import may not remove this number of a table's entries without force. It is empty if it
// may.
//
// The state machine calls it too, so its results must never change. That is why it refuses the removal of all entries even
// at 100%, and why the sender of an import must check HasRemovalLimit first.
func (s Settings) TooMuchRemoved(removed, entries int) (why string) {
	most := cmp.Or(s.MaxRemoval, defaultMaxRemoval)
	switch {
	case removed == 0:
		return ""
	case removed == entries:
		return fmt.Sprintf("%d of %d entries", removed, entries)
	case entries >= smallTable && removed*100 > entries*most:
		return fmt.Sprintf("%d of %d entries, and its max-removal is %d%%", removed, entries, most)
	}
	return ""
}

// Check returns an ErrBadSource if a table of this type cannot have these settings.
func (s Settings) Check(typ string) error {
	if IsPattern(typ) && (s.IsCache() || s.WriteDeadline != 0) {
		return fmt.Errorf("%w: a %s table holds rules, which cannot be updated or expired individually: "+
			"only max-staleness, max-removal and on-problem apply", ErrBadSource, typ)
	}
	if s.MaxEntries < 0 || s.MaxEntries > maxEntriesLimit {
		return Invalidf("max-entries %d: want 1 to %d, or 0 for no limit", s.MaxEntries, int64(maxEntriesLimit))
	}
	if s.MaxRemoval < 0 || s.MaxRemoval > 100 {
		return Invalidf("max-removal %d%%: want 1%% to 100%%", s.MaxRemoval)
	}
	for _, d := range []struct {
		name            string
		is, least, most time.Duration
	}{
		{"expire-after", s.ExpireAfter, minExpireAfter, maxExpireAfter},
		{"write-deadline", s.WriteDeadline, minWriteDeadline, maxWriteDeadline},
		{"max-staleness", s.MaxStaleness, minMaxStaleness, maxMaxStaleness},
	} {
		if d.is != 0 && (d.is < d.least || d.is > d.most) {
			return Invalidf("%s %s: want %s to %s, or off", d.name, FormatDuration(d.is),
				FormatDuration(d.least), FormatDuration(d.most))
		}
	}
	return s.OnProblem.Check()
}

// ParseDuration parses a duration of Go, which may also have weeks and days as in Postfix: 31d, 1d12h, 2w, 90s, 1.5h.
// "0" and "off" mean 0. Any other number without a unit is refused, because it is not clear whether it means seconds or
// days.
func ParseDuration(text string) (time.Duration, error) {
	if text == "off" || text == "0" {
		return 0, nil
	}
	var sum time.Duration
	rest := text
	for _, unit := range []struct {
		letter string
		is     time.Duration
	}{{"w", 7 * Day}, {"d", Day}} {
		number, behind, ok := strings.Cut(rest, unit.letter)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(number, 10, 16)
		if err != nil || time.Duration(n) > (math.MaxInt64-sum)/unit.is {
			return 0, badDuration(text)
		}
		sum += time.Duration(n) * unit.is
		rest = behind
	}
	if rest != "" || text == "" {
		d, err := time.ParseDuration(rest)
		if err != nil || d < 0 || sum+d < sum {
			return 0, badDuration(text)
		}
		sum += d
	}
	return sum, nil
}

func badDuration(text string) error {
	return Invalidf("duration %q: want a value such as 100ms, 90s, 12h, 7d, or off", text)
}

// FormatDuration formats a duration for ParseDuration, in days if that is a whole number.
func FormatDuration(d time.Duration) string {
	switch {
	case d == 0:
		return "off"
	case d%Day == 0:
		return strconv.FormatInt(int64(d/Day), 10) + "d"
	}
	text := d.String()
	if cut, ok := strings.CutSuffix(text, "m0s"); ok {
		text = cut + "m"
	}
	if cut, ok := strings.CutSuffix(text, "h0m"); ok {
		text = cut + "h"
	}
	return text
}

// StricterLimit returns the shorter of two time limits, where zero means no limit.
func StricterLimit(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
