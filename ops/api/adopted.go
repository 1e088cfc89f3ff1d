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
}
