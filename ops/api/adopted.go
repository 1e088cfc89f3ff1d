package api

import "time"

// An AdoptedFile is the file from which "postraft adopt" has filled a table on this relay.
type AdoptedFile struct {
	Table  string `json:"table"`
	Path   string `json:"path"`
	Type   string `json:"type"` // of the table, or dict.TypeAliases
	NoUTF8 bool   `json:"no_utf8,omitempty"`
	Digest string `json:"digest"` // of the entries that Postfix had then

	// Database is the maptype:mapname of the Postfix table if Path is its database, because it
	// has no text.
	Database string `json:"database,omitempty"`

	// A request may omit any of the following fields.

	// IndexedAs is the maptype:mapname of the indexed file that postmap(1) builds from Path. It is empty for a type such as cidr.
	IndexedAs string `json:"indexed_as,omitempty"`

	// TextDigest is the digest of the entries in the text, or empty if they are unknown. It differs from Digest
	// if the text already differed from its database at the migration.
	TextDigest string `json:"text_digest,omitempty"`

	// ReadAt is when the caller began to read the entries. The agent compares a file that has changed since then.
	ReadAt time.Time `json:"read_at,omitzero"`
}
