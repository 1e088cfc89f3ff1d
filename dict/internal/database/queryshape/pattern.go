package queryshape

// This file examines the SQL conditions that match the lookup key with LIKE or a regular expression. Two common forms still let a
// fallback copy infer answers. Any other is recorded as a Pattern:
//
//	'%u' LIKE '%%+%%'    only tests for an address extension, so "+" is a delimiter
//	address LIKE '%s'    is an equality, unless the key contains a wildcard
//	'%s' REGEXP pattern  matches keys that cannot be listed
//
// Postfix writes %% for a percent sign. In the texts below, that has become %, and the placeholders have become marks.

import (
	"regexp"
	"slices"
	"strings"

	"postraft/dict/internal/database/queryshape/sqltree"
)

// A Pattern is a condition such as '%s' REGEXP destination. It is harmless as long as the database has no patterns for it. Exactly one
// field is set, and says how to find that out.
type Pattern struct {
	// RowQuery is a query that returns a row if any key could find one.
	RowQuery string

	// Column holds the patterns, and is in the plan.
	Column Column
}

var (
	// separatorTest matches a pattern that only asks whether a key has an extension or a domain, such as '%+%'.
	separatorTest = regexp.MustCompile(`^%([-+=@])%$`)

	// keyAsPattern matches a pattern that is the key, or that asks for the key as the domain of an address.
	keyAsPattern = regexp.MustCompile(`^(%@|@)?[` + keyMarks + `]$`)
)

// like examines LIKE and NOT LIKE.
func (a *analysis) like(e *sqltree.Expr, operands []value) {
	text, pattern := operands[0], operands[1]
	hasEscape := len(operands) > 2
	switch {
	case hasEscape || len(pattern) != 1:
		a.pattern(e, operands)
	case separatorTest.MatchString(pattern[0].text) && len(text) == 1 && text[0].isKeyAlone():
		a.testForSeparator(text[0], strings.Trim(pattern[0].text, "%"))
	case keyAsPattern.MatchString(pattern[0].text) && !text.hasKey():
		a.likeKey(e, text, pattern[0])
	default:
		a.pattern(e, operands)
	}
}

func (a *analysis) testForSeparator(key form, separator string) {
	switch {
	case separator == "@" && key.doubt == "": // A template shows whether its keys have one.
	case key.mayHaveExtension(separator):
		a.addDelimiter(separator)
	default:
		a.doubt(PatternDoubt)
	}
}

// likeKey examines a condition whose pattern is the key.
func (a *analysis) likeKey(e *sqltree.Expr, stored value, pattern form) {
	a.Wildcards = withCharacter(withCharacter(a.Wildcards, "%"), "_")
	if domain, isSuffix := strings.CutPrefix(pattern.text, "%@"); isSuffix {
		// This compares the key with the part of the stored text after its "@".
		pattern.text = domain
		stored = pieceOf(stored, "@")
	}
	comparisons := a.compare(stored.asText(), value{pattern})
	if e.Is(sqltree.Operator, "like", "ilike") {
		a.comparisons[e] = comparisons
	}
}

// pattern examines any other condition with a pattern.
func (a *analysis) pattern(e *sqltree.Expr, operands []value) {
	all := anyOf(operands...)
	if !all.hasKey() {
		return
	}
	for _, f := range all {
		for _, column := range f.columns {
			a.roles[column.name] |= Name // The patterns themselves are worth asking.
		}
	}

	if query := a.rowQuery(e); query != "" {
		a.patterns = append(a.patterns, Pattern{RowQuery: query})
		return
	}

	// A column that is NULL in all rows matches nothing.
	for _, operand := range operands[:2] {
		if column, isColumn := operand[0].wholeColumn(); isColumn && len(operand) == 1 {
			a.patterns = append(a.patterns, Pattern{Column: column.column()})
			return
		}
	}
	a.doubt(PatternDoubt)
}

// rowQuery returns Pattern.RowQuery, in which a condition is replaced with one that is always true. It returns "" unless that can only
// add rows, and removes the key from the query.
func (a *analysis) rowQuery(condition *sqltree.Expr) string {
	text := a.tree.Text
	if len(a.tree.Queries) != 1 || countKeyMarks(condition.In(text)) != countKeyMarks(text) {
		return ""
	}
	only := a.tree.Selects[0]
	if len(only.From) == 0 || !slices.Contains(only.Where.Split("and", "or"), condition) {
		return ""
	}
	return "SELECT 1 " + text[only.Rows.Start:condition.Start] + "1 = 1" + text[condition.End:only.Rows.End] + " LIMIT 1"
}
