package api

// This file has what "postraft table list" and the console say about a table: what Postfix uses it for, and what fills it.

// A TablePurpose says what a table is for, and where its entries come from.
type TablePurpose struct {
	Table string `json:"table"`

	// UsedBy has the sorted parameters and restrictions that use the table on any relay, such as virtual_alias_maps.
	UsedBy []string `json:"used_by,omitempty"`

	// Relays has the sorted names of the nodes whose Postfix uses the table.
	Relays []string `json:"relays,omitempty"`

	// Source is the type of the table's source, such as "mysql", or "file" for a watched file. It is empty if there is neither.
	Source string `json:"source,omitempty"`

	// IsCache is true if a daemon of Postfix, such as verify(8), keeps its cache in the table.
	IsCache bool `json:"cache,omitzero"`

	// ValidatesRecipients is true if the table has recipients, aliases or domains, so that Postfix rejects mail when it loses its entries.
	ValidatesRecipients bool `json:"validates_recipients,omitzero"`

	// IsList is true if the table only lists recipients or domains, so that Postfix ignores its values.
	IsList bool `json:"list,omitzero"`

	// HoldsPasswords is true if a relay looks up passwords or private keys in the table, or has done so.
	HoldsPasswords bool `json:"passwords,omitzero"`

	// These are set only for a table that does not exist: its new name, and the version in the history that would bring it back.
	RenamedTo        string `json:"renamed_to,omitempty"`
	VersionToRestore uint64 `json:"version_to_restore,omitzero"`
}

// FileSource is the TablePurpose.Source of a table that is imported from a watched file.
const FileSource = "file"
