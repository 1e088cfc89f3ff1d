package queryshape

// This file describes the value of each kind of SQL expression (value.go). It lists the operators and conversions through which the
// lookup key may pass on its way to a comparison. Whatever it does not list is handled by unlisted, which records a doubt if the key is
// involved. Functions are in function.go, and comparisons in comparison.go.

import (
	"slices"
	"strings"

	"postraft/dict/internal/database/queryshape/sqltree"
)

// minCastLength is the least length of a type such as VARCHAR(255) that cuts no valid address short.
const minCastLength = 255

// evaluate describes the value of an expression, and records its comparisons.
func (a *analysis) evaluate(e *sqltree.Expr, within *scope) value {
	described := a.describe(e, within)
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

// condition evaluates an expression that decides between true and false. MySQL takes the key for a number in that place.
func (a *analysis) condition(e *sqltree.Expr, within *scope) {
	a.forbidKey(a.evaluate(e, within), typeDoubt("boolean"))
}

func (a *analysis) describe(e *sqltree.Expr, within *scope) value {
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
		return a.subqueryValue(e, within)
	case sqltree.Row:
		return anyOf(arguments...).indirect()
	case sqltree.Case:
		return a.caseValue(e, arguments, within)
	case sqltree.Cast:
		return a.cast(e, arguments[0])
	case sqltree.Convert:
		return a.convert(e.Name, arguments[0])
	case sqltree.Collate:
		return a.collate(e.Name, arguments[0])
	case sqltree.Operator:
		return a.operator(e, arguments)
	case sqltree.Call:
		return a.call(e, arguments)
	default:
		return a.unlisted(rewriteDoubt, arguments...)
	}
}

// unlisted describes the result of anything that the analysis does not understand.
func (a *analysis) unlisted(doubt string, arguments ...value) value {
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

// subqueryValue describes a subquery in an expression. EXISTS uses only the number of its rows.
func (a *analysis) subqueryValue(e *sqltree.Expr, within *scope) value {
	returned := a.subquery(e.Query, within)
	if parent := a.tree.Parent(e); parent != nil && parent.Is(sqltree.Call, "exists") {
		return truthValue()
	}
	return a.anyColumnOf(returned)
}

// caseValue describes CASE, whose result is one of its branches.
func (a *analysis) caseValue(e *sqltree.Expr, branches []value, within *scope) value {
	if e.Subject != nil {
		a.compare(a.evaluate(e.Subject, within), anyOf(a.evaluateAll(e.Tests, within)...))
		return anyOf(branches...)
	}
	for _, test := range e.Tests {
		a.condition(test, within)
	}
	return anyOf(branches...)
}

// cast describes a conversion to another type. Only one that keeps the whole text is listed.
func (a *analysis) cast(e *sqltree.Expr, operand value) value {
	types := []string{"char", "nchar", "varchar", "binary"}
	if a.dialect == PostgreSQL {
		types = []string{"text", "varchar", "character varying", "citext", "text[]"} // Its "char" has a length of one.
	}
	isShortened := e.Length != 0 && e.Length < minCastLength
	if !slices.Contains(types, e.Name) || isShortened {
		return a.unlisted(typeDoubt(e.Name), operand)
	}
	if e.Name == "binary" {
		return a.convert("binary", operand)
	}
	return operand.asText()
}

// convert describes a conversion to one of MySQL's character sets.
func (a *analysis) convert(characterSet string, operand value) value {
	switch {
	case utf8Name.MatchString(characterSet):
		return operand.asText()
	case characterSet == "binary":
		// The bytes of the latin1 text "Ã©" equal those of the key "é".
		return operand.asText().with(func(f *form) { f.isGarbled = f.isGarbled || f.hasOtherBytes })
	case characterSet == "latin1", characterSet == "ascii":
		// Each character that the set lacks becomes "?".
		a.IsASCIIOnly = a.IsASCIIOnly || operand.hasKey()
		return operand.asText().with(func(f *form) { f.isGarbled = true })
	default:
		return a.unlisted("its query converts names to the character set "+characterSet, operand)
	}
}

func (a *analysis) collate(collation string, operand value) value {
	if !a.dialect.knowsCollation(collation) {
		return a.unlisted(collationDoubt(collation), operand)
	}
	return operand.asText()
}

func (a *analysis) operator(e *sqltree.Expr, operands []value) value {
	switch e.Name {
	case "concat":
		return concatenate(operands[0], operands[1])
	case "=", "in":
		a.comparisons[e] = a.compare(operands[0], anyOf(operands[1:]...))
	case "<>", "!=", "not in", "<=>", "is distinct from", "is not distinct from":
		a.compare(operands[0], anyOf(operands[1:]...))
	case "is null", "is not null":
		a.compare(operands[0], constant(""))
	case "like", "ilike", "not like", "not ilike":
		a.like(e, operands)
	case "regexp", "rlike", "similar", "~", "~*", "not regexp", "not rlike", "not similar", "!~", "!~*":
		a.pattern(e, operands)
	default:
		return a.unlisted(orderDoubt, operands...)
	}
	return truthValue()
}

// truthValue describes the result of a comparison. It is the same for all keys that are in no row, so it no longer contains the key.
func truthValue() value {
	return unknownText(typeDoubt("boolean"))
}
