package table

import (
	"postraft/dict"
	"postraft/dict/fallback"
)

// Info describes a table.
type Info struct {
	Name     string   `json:"name"`
	Type     string   `json:"type"`
	Entries  int      `json:"entries"`
	Bytes    int64    `json:"bytes"`   // size of keys and values
	Version  uint64   `json:"version"` // index of the last change
	Digest   string   `json:"digest"`  // tables with the same entries have the same digest
	Settings Settings `json:"settings,omitzero"`
	Expired  uint64   `json:"expired,omitempty"`  // entries removed by expire-after since it was set
	Evicted  uint64   `json:"evicted,omitempty"`  // entries removed by max-entries since it was set
	Earliest uint64   `json:"earliest,omitempty"` // earliest version in the history of the node; 0 if that was not asked for

	Temporary      int    `json:"temporary,omitempty"`       // number of entries that will expire
	MetadataDigest string `json:"metadata_digest,omitempty"` // of notes, expiries and hidden values; empty if there are none

	IsFallbackCopy bool `json:"fallback_copy,omitempty"` // the table has the answers of an SQL or LDAP table, for an outage
}

// Describe returns the Info of a table with the given name.
func Describe(name string, t *Table) Info {
	i := Info{
		Name:           name,
		Type:           t.Type,
		Entries:        t.Len() + t.networkRules(),
		Bytes:          t.Bytes(),
		Version:        t.Version,
		Digest:         t.ContentDigest().String(),
		Settings:       Settings{Settings: t.Settings},
		Temporary:      t.TemporaryLen(),
		IsFallbackCopy: fallback.IsCopy(name, t.Item),
	}
	if t.meta != nil {
		i.MetadataDigest = t.meta.items.Digest().String()
	}
	if t.order != nil {
		i.Expired = t.order.Expired
		i.Evicted = t.order.Evicted
	}
	return i
}

// Settings are the settings of a table, with a JSON for operators: it has all settings, and durations in milliseconds.
type Settings struct{ dict.Settings }

// MarshalJSON implements json.Marshaler.
func (s Settings) MarshalJSON() ([]byte, error) { return s.MarshalAPI() }

// UnmarshalJSON implements json.Unmarshaler.
func (s *Settings) UnmarshalJSON(text []byte) error { return s.UnmarshalAPI(text) }
