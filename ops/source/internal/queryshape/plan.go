package queryshape

// When a row changes, a fallback copy must withdraw each answer that the row could affect. Withdrawing all would be safe, but one new
// mailbox would then cost a lookup of every address. So a Plan says through which cells a key can reach a row. For example:
//
//	SELECT 1 FROM mailbox JOIN domain ON domain.id = mailbox.domain_id WHERE address = '%s' AND domain.active = 1
//
// A row of mailbox matters only for the keys that share a word with its address. A row of domain matters only for the keys of the
// mailboxes that are joined to it.
//
// Invariant: a Path is recorded only if the query cannot use a row without it. A table without paths matters for every key, so whatever
// the analysis does not understand costs lookups, and never causes a wrong answer.

// A Plan says which cells decide the answers of a query.
type Plan struct {
	Matching

	// Uses has an element for each time that the query names a table. The parent of a Path precedes the use that has the path.
	Uses []Use

	// Gate, if not nil, is a column that has the domain of every key for which the query finds a row. The local parts of other domains
	// then make no difference.
	Gate *Column

	// WholeAddresses is nil unless the query compares the local part of a key only as a part of a whole address.
	WholeAddresses *WholeAddresses

	// Joins are the pairs of columns that the query compares with each other.
	Joins [][2]Column

	// IsVolatile says that an answer can change while the cells do not. The query may read the clock, call an unknown function, or use a
	// password, which is never read.
	IsVolatile bool

	// ColumnTypes says how the server compares each column, such as "varchar utf8mb4_bin". If that changes, any answer may.
	ColumnTypes []string

	// Patterns are the conditions that match the key against the patterns in some rows. They cause a doubt only if there are such rows.
	Patterns []Pattern
}

// Columns yields the table and the name of each column that the plan needs, some of them repeatedly. A table whose columns do not matter
// yields the constant 1, because the number of its rows still may.
func (p Plan) Columns(yield func(table, column string) bool) {
	for _, use := range p.Uses {
		if len(use.Columns) == 0 && !yield(use.Table, "1") {
			return
		}
		for column := range use.Columns {
			if !yield(use.Table, column) {
				return
			}
		}
	}
}

// A Role says why a column or attribute is read. Roles can be combined.
type Role int

// The roles.
const (
	Watched Role = 1 << iota // a change of its value may change an answer
	Name                     // its text may be compared with the key

	// These are only hints for the choice of keys to ask.
	Subresult // a subquery returns it, so it may hold addresses or domains of the site
	LocalPart // it seems to hold local parts
	Domain    // it seems to hold domains
	Unnamed   // the query uses it without naming it, as NATURAL JOIN does, so the addresses in it may be private
)

// A Column is a column of a table, or an expression to select from it.
type Column struct {
	Table string
	Name  string
}

// A Use is one occurrence of a table in a query.
type Use struct {
	Table string

	// Columns has the columns whose values matter. A condition on the row alone, such as used < quota, takes the place of its columns,
	// because only its outcome matters.
	Columns map[string]Role

	// Paths are the ways in which a key can reach a row. Without any, every key may.
	Paths []Path
}

// A Path leads from a key to the rows of a table: through a word of the key in a column, or through a join with another use.
type Path struct {
	Column string

	// ParentColumn is the column of Plan.Uses[Parent] that Column must equal. It is empty if Column is compared with the key.
	ParentColumn string
	Parent       int

	// HasLocalPart says that an address in the column can only match a key with the same local part, so its domain alone is no path.
	HasLocalPart bool

	// MayBeEmpty says that the row can match although the cell is empty or NULL.
	MayBeEmpty bool
}

// IsJoin reports whether the path leads through another table.
func (p Path) IsJoin() bool {
	return p.ParentColumn != ""
}
