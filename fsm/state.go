package fsm

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// A Table is one version of a raft table. It is immutable.
type Table struct {
	*packed.Table
	Type    string
	Version uint64 // index of the log entry that changed it last

	Settings dict.Settings
	cache    *cache    // nil unless the table has max-entries or expire-after
	meta     *metadata // nil unless some item has a note or a temporary value

	compiled *compiled // nil unless the table holds patterns
}

// TableInfo describes a table.
type TableInfo struct {
	Name     string        `json:"name"`
	Type     string        `json:"type"`
	Entries  int           `json:"entries"`
	Bytes    int64         `json:"bytes"`   // size of keys and values
	Version  uint64        `json:"version"` // index of the last change
	Digest   string        `json:"digest"`  // tables with the same entries have the same digest
	Settings TableSettings `json:"settings,omitzero"`
	Expired  uint64        `json:"expired,omitempty"`  // entries removed by expire-after since it was set
	Evicted  uint64        `json:"evicted,omitempty"`  // entries removed by max-entries since it was set
	Earliest uint64        `json:"earliest,omitempty"` // earliest version in the history of the node; 0 if that was not asked for

	Temporary      int    `json:"temporary,omitempty"`       // number of entries that will expire
	MetadataDigest string `json:"metadata_digest,omitempty"` // of notes, expiries and hidden values; empty if there are none
}

// TableSettings are the settings of a table, with a JSON for operators: it has all settings, and durations in milliseconds.
type TableSettings struct{ dict.Settings }

type settingsJSON struct {
	MaxEntries    int64 `json:"max_entries"`
	ExpireAfter   int64 `json:"expire_after_ms"`
	WriteDeadline int64 `json:"write_deadline_ms"`
	MaxStaleness  int64 `json:"max_staleness_ms"`
	MaxRemoval    int   `json:"max_removal_percent"`
	NoUTF8        bool  `json:"no_utf8,omitzero"`

	OnProblem dict.ProblemPolicy `json:"on_problem,omitzero"`
}

// MarshalJSON implements json.Marshaler.
func (s TableSettings) MarshalJSON() ([]byte, error) {
	return json.Marshal(settingsJSON{s.MaxEntries, s.ExpireAfter.Milliseconds(), s.WriteDeadline.Milliseconds(),
		s.MaxStaleness.Milliseconds(), s.MaxRemoval, s.NoUTF8, s.OnProblem})
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *TableSettings) UnmarshalJSON(text []byte) error {
	var j settingsJSON
	err := json.Unmarshal(text, &j)
	ms := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	s.Settings = dict.Settings{MaxEntries: j.MaxEntries, ExpireAfter: ms(j.ExpireAfter), WriteDeadline: ms(j.WriteDeadline),
		MaxStaleness: ms(j.MaxStaleness), MaxRemoval: j.MaxRemoval, NoUTF8: j.NoUTF8, OnProblem: j.OnProblem}
	return err
}

// A State holds all tables as they were after one log entry. It is immutable, so a reader may keep it for any time.
type State struct {
	Index  uint64 // of the last entry applied
	Term   uint64 // of that entry
	tables map[string]*Table
	size   int64            // see Size
	tail   *uncommittedTail // nil if all entries of the log are known to be committed
}

// Table returns a table by name.
func (s *State) Table(name string) (*Table, bool) {
	t, ok := s.tables[name]
	return t, ok
}

// Tables describes all tables, sorted by name.
func (s *State) Tables() []TableInfo {
	infos := make([]TableInfo, 0, len(s.tables))
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		infos = append(infos, s.tables[name].info(name))
	}
	return infos
}

func (t *Table) info(name string) TableInfo {
	i := TableInfo{
		Name:      name,
		Type:      t.Type,
		Entries:   t.Len() + t.networkRules(),
		Bytes:     t.Bytes(),
		Version:   t.Version,
		Digest:    t.ContentDigest().String(),
		Settings:  TableSettings{t.Settings},
		Temporary: t.TemporaryLen(),
	}
	if t.meta != nil {
		i.MetadataDigest = t.meta.items.Digest().String()
	}
	if t.cache != nil {
		i.Expired, i.Evicted = t.cache.Expired, t.cache.Evicted
	}
	return i
}

// Lookup returns the value of key in a table. The error is dict.ErrNoTable if the table does not exist. It is a
// dict.ErrRetry if an entry of the uncommitted tail may change the key. In a table of fixed keys Lookup allocates no
// memory unless it fails.
func (s *State) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	return s.LookupFlags(table, key, 0)
}

// LookupFlags is Lookup with the flags of a proxymap request. Only dict.NoRegSub has an effect, and only on pattern
// tables.
func (s *State) LookupFlags(table string, key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	t, err := s.tableForLookup(table, key)
	if err != nil {
		return nil, false, err
	}
	if t.compiled != nil {
		m, err := t.Match(key, flags)
		return m.Value, m.Found, err
	}
	value, found = t.Get(key)
	return value, found, nil
}

// tableForLookup returns a table if it can answer for key.
func (s *State) tableForLookup(table string, key []byte) (*Table, error) {
	if s.tail != nil && s.tail.mayChangeKey(table, key) {
		return nil, errUncommittedTail
	}
	t, ok := s.tables[table]
	if !ok {
		return nil, dict.ErrNoTable
	}
	return t, nil
}

// Next returns the entry with the smallest key greater than after, or the first entry if after is nil. It fails as
// Lookup does.
func (s *State) Next(table string, after []byte) (key, value []byte, found bool, err error) {
	if s.tail != nil && s.tail.mayChangeTable(table) {
		return nil, nil, false, errUncommittedTail
	}
	t, ok := s.tables[table]
	if !ok {
		return nil, nil, false, dict.ErrNoTable
	}
	key, value, found = t.Next(after)
	return key, value, found, nil
}

// Each yields all tables and their names, in no particular order.
func (s *State) Each() iter.Seq2[string, *Table] { return maps.All(s.tables) }
