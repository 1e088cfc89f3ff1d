package api

// A TablePurpose says what a table is for, and where its entries come from.
type TablePurpose struct {
	Table string `json:"table"`

	// UsedBy has the sorted parameters and restrictions that use the table on any relay, such as virtual_alias_maps.
	UsedBy []string `json:"used_by,omitempty"`

	// Source is the type of the table's source, such as "mysql", or "file" for a watched file. It is empty if there is neither.
	Source string `json:"source,omitempty"`

	// IsCache is true if a daemon of Postfix, such as verify(8), keeps its cache in the table.
	IsCache bool `json:"cache,omitzero"`
}
