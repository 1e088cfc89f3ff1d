package queryshape

// This file examines the SQL conditions that match the lookup key with LIKE or a regular expression. Two common kinds still let a
// fallback copy infer answers. Any other is recorded as a Pattern:
//
//	'%u' LIKE '%%+%%'    only tests for an address extension, so "+" is a delimiter
//	address LIKE '%s'    is an equality, unless the key contains a wildcard
//	'%s' REGEXP pattern  matches keys that cannot be listed
//
// A copy infers the answer for an unknown key from a template: the stored answer for all keys of one shape, such as {user}@example.com.
//
// Postfix writes %% for a percent sign. In the texts below, that has become %, and the placeholders have become marks.

import (
	"regexp"
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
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

// recordLike examines LIKE and NOT LIKE. The operands are the text, the pattern, and the character after ESCAPE, if any.
func (a *analysis) recordLike(e *sqltree.Expr, operands []value) {
	text, pattern := operands[0], operands[1]
	hasEscape := len(operands) > 2
	switch {
	case hasEscape || len(pattern) != 1: // address LIKE '%s' ESCAPE '!', or a choice of patterns
		a.recordPattern(e, operands)
	case separatorTest.MatchString(pattern[0].text) && len(text) == 1 && text[0].isKeyAlone(): // '%u' LIKE '%+%'
		a.recordSeparatorTest(text[0], strings.Trim(pattern[0].text, "%"))
	case keyAsPattern.MatchString(pattern[0].text) && !text.hasKey(): // address LIKE '%s'
		a.recordKeyAsPattern(e, text, pattern[0])
	default:
		a.recordPattern(e, operands)
	}
}

// recordSeparatorTest examines a condition that only asks whether the key contains a character.
func (a *analysis) recordSeparatorTest(key form, separator string) {
	switch {
	case separator == "@" && key.doubt == "":
		// Keys with and without "@" have different templates, so all keys of one template pass or fail this test alike.
	case key.mayHaveExtension(separator):
		a.addDelimiter(separator)
	default:
		a.doubt(PatternDoubt)
	}
}

// recordKeyAsPattern examines address LIKE '%s', which is an equality for each key without a wildcard.
func (a *analysis) recordKeyAsPattern(e *sqltree.Expr, stored value, pattern form) {
	a.Wildcards = withCharacter(withCharacter(a.Wildcards, "%"), "_")
	if domain, isSuffix := strings.CutPrefix(pattern.text, "%@"); isSuffix {
		// This compares the key with the part of the stored text after its "@".
		pattern.text = domain
		stored = pieceOf(stored, "@")
	}
	comparisons := a.compare(stored.asText(), value{pattern})
	if e.Is(sqltree.Operator, "like", "ilike") { // NOT LIKE is true for the rows that differ from the key, so it requires no equality.
		a.comparisons[e] = comparisons
	}
}

// recordPattern examines any other condition with a pattern.
func (a *analysis) recordPattern(e *sqltree.Expr, operands []value) {
	all := anyOf(operands...)
	if !all.hasKey() {
		return
	}
	for _, f := range all {
		for _, column := range f.columns {
			// The copy looks up the texts in a column with the role Name. A pattern such as ann@example.com is also a likely key.
			a.roles[column.name] |= Name
		}
	}

	if query := a.rowQuery(e); query != "" {
		a.patterns = append(a.patterns, Pattern{RowQuery: query})
		return
	}

	// Otherwise a column on either side shows whether there are patterns: if it is NULL in all rows, nothing matches.
	for _, operand := range operands[:2] {
		if column, isColumn := operand[0].wholeColumn(); isColumn && len(operand) == 1 {
			a.patterns = append(a.patterns, Pattern{Column: column.column()})
			return
		}
	}
	a.doubt(PatternDoubt)
}

// rowQuery returns Pattern.RowQuery, in which a condition is replaced with one that is always true:
//
//	before   SELECT goto FROM rule WHERE active AND '%s' REGEXP pattern
//	after    SELECT 1 FROM rule WHERE active AND 1 = 1 LIMIT 1
//
// It returns "" if the key also occurs elsewhere, or if the replacement could remove rows, as it would under NOT.
func (a *analysis) rowQuery(condition *sqltree.Expr) string {
	text := a.tree.Text
	hasKeyElsewhere := countKeyMarks(condition.In(text)) != countKeyMarks(text)
	if len(a.tree.Queries) != 1 || hasKeyElsewhere {
		return ""
	}
	only := a.tree.Selects[0]
	if len(only.From) == 0 || !slices.Contains(only.Where.Split("and", "or"), condition) {
		return ""
	}
	return "SELECT 1 " + text[only.Rows.Start:condition.Start] + "1 = 1" + text[condition.End:only.Rows.End] + " LIMIT 1"
}
