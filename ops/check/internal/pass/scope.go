package pass

// An audit can be limited to some tables, as in "postraft check virtual". This file defines that limit.

// A Scope selects what an audit examines. It reports whether a problem with the given api.Problem.Table is of interest. A problem of
// main.cf or master.cf has no table, so that field is empty.
type Scope func(table string) bool

// WholeSite is the Scope that has the configuration and all tables.
func WholeSite(string) bool {
	return true
}

// Includes reports whether a problem that names a table, or none, is in the scope.
func (s Scope) Includes(table string) bool {
	return s(table)
}

// IncludesConfig reports whether main.cf and master.cf are in the scope.
func (s Scope) IncludesConfig() bool {
	return s("")
}
