package tables

// Marks returns the marks for the next ApplyDirectory. The operation must not have been a dry run.
//
// Deprecated: An apply stores its base with each table, and needs no marks.
func (a Applied) Marks() map[string]Mark {
	marks := map[string]Mark{}
	for _, table := range a.Tables {
		mark := Mark{Index: table.version}
		if table.Modified {
			mark.Index = a.Index
		}
		marks[table.Table] = mark
	}
	return marks
}
