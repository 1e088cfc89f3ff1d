package api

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

	// TextDigest is the digest of the entries in the file, or empty if they are unknown. It differs from Digest
	// if the file already differed from its database at the migration.
	TextDigest string `json:"text_digest,omitempty"`

	// IsPartlyMerged is true if a merge has left out that old difference, or a conflict. The agent then keeps
	// reporting the file.
	IsPartlyMerged bool `json:"partly_merged,omitempty"`

	// IsEmptied says that the operator knows that the file has lost all its entries. The agent stops reporting
	// that, and ignores the digests of the request.
	IsEmptied bool `json:"emptied,omitempty"`
}
