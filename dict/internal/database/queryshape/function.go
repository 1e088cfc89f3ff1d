package queryshape

// This file lists the SQL functions through which the lookup key, or a column that is compared with it, may pass. Such a function keeps
// the names in its arguments recognizable: it changes their case, joins them, cuts them at a separator, or chooses one of them. The
// analysis describes its result by those of its arguments (value.go).

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/dict/internal/database/queryshape/sqltree"
)

func functionDoubt(name string) string {
	return "its query calls " + strings.Trim(name, `"`) + "(), which may hide names"
}

// call describes the result of a function.
func (a *analysis) call(e *sqltree.Expr, arguments []value) value {
	if listed := a.listedCall(e, arguments); listed != nil {
		return listed
	}
	return a.unlisted(functionDoubt(e.Name), arguments...)
}

// listedCall returns nil for a function that is not listed, or that has an unexpected number of arguments.
func (a *analysis) listedCall(e *sqltree.Expr, arguments []value) value {
	count := len(arguments)
	is := func(names ...string) bool { return slices.Contains(names, e.Name) }
	switch {
	case count == 0:
		return nil
	case is("lower", "upper", "lcase", "ucase", "trim", "btrim", "ltrim", "rtrim") && count == 1:
		return arguments[0].asText()
	case is("trim", "btrim", "ltrim", "rtrim") && count == 2:
		return a.trim(arguments[0], arguments[1])
	case is("concat"):
		return concatenateAll(arguments, constant(""))
	case is("concat_ws") && count > 1:
		return concatenateAll(arguments[1:], arguments[0])
	case is("coalesce", "ifnull"):
		return anyOf(arguments...)
	case is("if") && count == 3:
		a.forbidKey(arguments[0], typeDoubt("boolean"))
		return anyOf(arguments[1:]...)
	case is("nullif") && count == 2:
		a.compare(arguments[0], arguments[1])
		return arguments[0]
	case is("min", "max") && count == 1:
		a.checkOrder(arguments[0])
		return arguments[0].indirect()
	case is("find_in_set") && count == 2:
		a.comparisons[e] = a.compare(arguments[0], a.splitStored(arguments[1], constant(",")))
		return truthValue()
	case is("any", "some", "unnest") && count == 1:
		return a.items(e.Args[0], arguments[0])
	case is("all") && count == 1:
		return a.items(e.Args[0], arguments[0]).indirect() // "= ALL" is true if there are no items.
	case is("string_to_array") && count == 2:
		return a.splitStored(arguments[0], arguments[1])
	case is("substring_index", "split_part") && count == 3:
		return a.field(arguments[0], arguments[1], arguments[2])
	case is("replace") && count == 3:
		return a.replace(e, arguments)
	case isFormatting(e):
		return derivedText(functionDoubt(e.Name), arguments...)
	default:
		return nil
	}
}

func concatenateAll(parts []value, separator value) value {
	joined := parts[0].asText()
	for _, part := range parts[1:] {
		joined = concatenate(concatenate(joined, separator), part)
	}
	return joined
}

// constantText returns the text of a value that is one constant, and otherwise "".
func constantText(v value) string {
	if len(v) != 1 || v[0].doubt != "" || strings.ContainsAny(v[0].text, allMarks) {
		return ""
	}
	return v[0].text
}

var plainInteger = regexp.MustCompile(`^(0|[1-9]\d*)$`)

// maxFormattedLength is the number of characters at each end in which the invented keys of a fallback copy differ from each other.
const maxFormattedLength = 8

// isFormatting reports whether a call is one with which queries make the paths of mailboxes, such as LEFT('%u', 1). The key may pass
// through it into the result, but not into a comparison. A copy tries two invented keys, and infers nothing if their results differ.
func isFormatting(e *sqltree.Expr) bool {
	if e.Is(sqltree.Call, "md5", "sha1", "group_concat", "string_agg") {
		return true
	}
	if !e.Is(sqltree.Call, "left", "right", "substr", "substring", "mid") {
		return false
	}
	return !slices.ContainsFunc(e.Args[1:], func(argument *sqltree.Expr) bool {
		number, err := strconv.Atoi(argument.Name)
		return argument.Kind != sqltree.Number || err != nil || number < 1 || number > maxFormattedLength
	})
}
