package queryshape

// This file has the supported operators and conversions, through which the key may pass on its way to a comparison for equality. Functions
// are in function.go, and comparisons in comparison.go.
//
// To evaluate an expression is to compute its value. Every evaluate method may also record comparisons and a doubt in the analysis.

import (
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// minCastLength is the least length of a type such as VARCHAR(255) that cuts no valid address short.
const minCastLength = 255

// evaluate describes the value of an expression, and records its comparisons.
func (a *analysis) evaluate(e *sqltree.Expr, within *scope) value {
	described := a.evaluateByKind(e, within)
	a.values[e] = described
	return described
}

func (a *analysis) evaluateAll(expressions []*sqltree.Expr, within *scope) []value {
	values := make([]value, len(expressions))
	for i, e := range expressions {
		values[i] = a.evaluate(e, within)
	}
	return values
}

// evaluateCondition evaluates an expression that decides between true and false. MySQL takes the key for a number in that place.
func (a *analysis) evaluateCondition(e *sqltree.Expr, within *scope) {
	a.forbidKey(a.evaluate(e, within), typeDoubt("boolean"))
}

// evaluateByKind evaluates the arguments of an expression, and then the expression itself.
func (a *analysis) evaluateByKind(e *sqltree.Expr, within *scope) value {
	arguments := a.evaluateAll(e.Args, within)
	switch e.Kind {
	case sqltree.Text:
		return textConstant(e.Name)
	case sqltree.Number:
		return numberConstant(e.Name)
	case sqltree.Null:
		return constant("")
	case sqltree.Column:
		return within.resolve(e)
	case sqltree.Subquery:
		return a.evaluateSubquery(e, within)
	case sqltree.Row: // (login, base), or ARRAY[login, base]
		return anyOf(arguments...).indirect()
	case sqltree.Case:
		return a.evaluateCase(e, arguments, within)
	case sqltree.Cast:
		return a.evaluateCast(e, arguments[0])
	case sqltree.Convert:
		return a.evaluateConvert(e.Name, arguments[0])
	case sqltree.Collate:
		return a.evaluateCollate(e.Name, arguments[0])
	case sqltree.Operator:
		return a.evaluateOperator(e, arguments)
	case sqltree.Call:
		return a.evaluateCall(e, arguments)
	default:
		return a.rejectUnsupported(rewriteDoubt, arguments...)
	}
}

// rejectUnsupported describes the result of anything that the analysis does not understand. It records the doubt at once if an argument
// contains the key. Otherwise the result carries the doubt, which counts only if that result is compared with the key.
func (a *analysis) rejectUnsupported(doubt string, arguments ...value) value {
	for _, argument := range arguments {
		a.forbidKey(argument, doubt)
	}
	return unknownText(doubt)
}

// textConstant describes a string. What a backslash means depends on the settings of the server.
func textConstant(text string) value {
	if strings.Contains(text, `\`) {
		return derivedText(rewriteDoubt, constant(text))
	}
	return constant(text)
}

// numberConstant describes a number. Only a plain integer is known to keep its spelling as a text.
func numberConstant(digits string) value {
	if !plainInteger.MatchString(digits) {
		return unknownText(typeDoubt("number"))
	}
	return value{{text: digits, isNumber: true}}
}

// evaluateSubquery describes a subquery in an expression. EXISTS uses only the number of its rows.
func (a *analysis) evaluateSubquery(e *sqltree.Expr, within *scope) value {
	returned := a.walkSubquery(e.Query, within)
	if parent := a.tree.Parent(e); parent != nil && parent.Is(sqltree.Call, "exists") {
		return truthValue()
	}
	return a.useAnyColumn(returned)
}

// evaluateCase describes CASE, whose result is one of its branches.
func (a *analysis) evaluateCase(e *sqltree.Expr, branches []value, within *scope) value {
	if e.Subject != nil { // CASE '%d' WHEN name THEN ...
		a.compare(a.evaluate(e.Subject, within), anyOf(a.evaluateAll(e.Tests, within)...))
		return anyOf(branches...)
	}
	for _, test := range e.Tests { // CASE WHEN name = '%d' THEN ...
		a.evaluateCondition(test, within)
	}
	return anyOf(branches...)
}

// evaluateCast describes a conversion to another type. Only one that keeps the whole text is supported.
func (a *analysis) evaluateCast(e *sqltree.Expr, operand value) value {
	isShortened := e.Length != 0 && e.Length < minCastLength
	if !a.dialect.castKeepsText(e.Name) || isShortened {
		return a.rejectUnsupported(typeDoubt(e.Name), operand)
	}
	if e.Name == "binary" {
		return a.evaluateConvert("binary", operand)
	}
	return operand.asText()
}

// evaluateConvert describes a conversion to one of MySQL's character sets, as in CONVERT(address USING latin1). A form is garbled if its
// characters outside ASCII may have changed. Comparing it with the key limits the copy's inferences to keys in ASCII.
func (a *analysis) evaluateConvert(characterSet string, operand value) value {
	switch {
	case utf8Name.MatchString(characterSet):
		return operand.asText()
	case characterSet == "binary":
		// This garbles a column that is not stored as UTF-8, which hasOtherBytes says.
		// The bytes of the latin1 text "Ã©" equal those of the key "é".
		return operand.asText().with(func(f *form) { f.isGarbled = f.isGarbled || f.hasOtherBytes })
	case characterSet == "latin1", characterSet == "ascii":
		// Each character that the set lacks becomes "?".
		a.IsASCIIOnly = a.IsASCIIOnly || operand.hasKey()
		return operand.asText().with(func(f *form) { f.isGarbled = true })
	default:
		return a.rejectUnsupported("its query converts names to the character set "+characterSet, operand)
	}
}

// evaluateCollate describes a text with COLLATE. An unknown collation may treat any two names as equal.
func (a *analysis) evaluateCollate(collation string, operand value) value {
	if !a.dialect.knowsCollation(collation) {
		return a.rejectUnsupported(collationDoubt(collation), operand)
	}
	return operand.asText()
}

// evaluateOperator describes the result of an operator. a.compare records each column that meets the key. Its result is kept in
// a.comparisons only if the condition cannot be true without one of those equalities, because the planner concludes from it which rows
// matter.
func (a *analysis) evaluateOperator(e *sqltree.Expr, operands []value) value {
	switch e.Name {
	case "concat": // login || base
		return concatenate(operands[0], operands[1])
	case "=", "in":
		a.comparisons[e] = a.compare(operands[0], anyOf(operands[1:]...))
	case "<>", "!=", "not in", "<=>", "is distinct from", "is not distinct from":
		// A negation is true for texts that differ, and <=> is also true for two NULLs. So none of these requires an equality.
		a.compare(operands[0], anyOf(operands[1:]...))
	case "is null", "is not null":
		a.compare(operands[0], constant(""))
	case "like", "ilike", "not like", "not ilike":
		a.recordLike(e, operands)
	case "regexp", "rlike", "similar", "~", "~*", "not regexp", "not rlike", "not similar", "!~", "!~*":
		a.recordPattern(e, operands)
	default:
		return a.rejectUnsupported(orderDoubt, operands...)
	}
	return truthValue()
}

// truthValue describes the result of a comparison. It is the same for all keys that are in no row, so it no longer contains the key.
func truthValue() value {
	return unknownText(typeDoubt("boolean"))
}
