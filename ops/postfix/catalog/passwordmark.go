package catalog

// A PasswordMark records that a raft table has held passwords or private keys. It outlasts the use that has shown this, because the
// entries stay secret. The zero value stands for a name that no such table has had. Nodes exchange marks, so the JSON names must not change.
type PasswordMark struct {
	// Parameters are those that have looked up passwords in the table, such as smtp_sasl_password_maps. They are sorted.
	Parameters []string `json:"parameters"`

	// HeldAt is a raft index at which the table with this name held passwords.
	HeldAt uint64 `json:"held_at"`

	// DroppedAt is the raft index at which a table of passwords last lost this name, by a drop or a rename, or 0. The history of the name
	// contains passwords up to that index.
	DroppedAt uint64 `json:"dropped_at,omitzero"`
}

// IsInForce reports whether the table of passwords still has the name.
func (m PasswordMark) IsInForce() bool {
	return m.HeldAt > m.DroppedAt
}

// WithPastPasswordUses returns the uses of a table, and also those for passwords that have ended since it was created.
func WithPastPasswordUses(usage Usage, table string) []Use {
	uses := usage.Uses(table)
	mark := usage.PasswordMark(table)
	if !mark.IsInForce() {
		return uses
	}
	var past []Use
	for _, parameter := range mark.Parameters {
		past = append(past, Use{Parameter: parameter})
	}
	return append(past, uses...)
}
