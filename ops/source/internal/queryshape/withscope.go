package queryshape

// A WITH clause defines common table expressions, whose names hide the stored tables of the same name. This file tracks those names while
// a query is scanned from left to right. A name takes effect only after its own definition, unless the clause is recursive:
//
//	WITH alias AS (SELECT * FROM alias) SELECT * FROM alias              the first FROM reads the stored table, and the second does not
//	WITH RECURSIVE alias AS (SELECT * FROM alias) SELECT * FROM alias    neither reads the stored table

import "slices"

// A withScope has the common table expressions at one depth of parentheses. The zero value has none.
type withScope struct {
	visibleNames []string
	pendingName  string // the name whose definition is being scanned, or empty
	isRecursive  bool   // the keyword RECURSIVE has occurred at this depth; it applies until the closing parenthesis
}

// nested returns the scope after an opening parenthesis. It inherits the visible names, and its own definitions stay inside.
func (w withScope) nested() withScope {
	return withScope{visibleNames: slices.Clone(w.visibleNames)}
}

// beginDefinition records the name with which an item of a WITH clause begins.
func (w *withScope) beginDefinition(name string) {
	w.pendingName = name
	if w.isRecursive {
		w.endDefinition()
	}
}

// endDefinition lets the pending name take effect, if there is one.
func (w *withScope) endDefinition() {
	if w.pendingName != "" {
		w.visibleNames = append(w.visibleNames, w.pendingName)
		w.pendingName = ""
	}
}

// hides reports whether a name refers to a common table expression. A name with a schema never does.
func (w withScope) hides(name tableName) bool {
	return name.schema == "" && slices.Contains(w.visibleNames, name.table)
}
