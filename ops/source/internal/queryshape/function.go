package queryshape

// A fallback copy infers that a key is not found if no cell contains it, which is right only if the functions of the query keep the names
// in their arguments recognizable. This file has those supported functions. They change the case of names, join them, cut them at a
// separator, or choose one of them. Passing the key to any other function, as in REVERSE('%s'), records a doubt.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

func functionDoubt(name string) string {
	return "its query calls " + strings.Trim(name, `"`) + "(), which may hide names"
}

// evaluateCall describes the result of a function, and records the comparisons and doubts that it causes.
func (a *analysis) evaluateCall(e *sqltree.Expr, arguments []value) value {
	if result := a.evaluateSupportedCall(e, arguments); result != nil {
		return result
	}
	return a.rejectUnsupported(functionDoubt(e.Name), arguments...)
}

// evaluateSupportedCall returns nil for a function that is not supported, or that has an unexpected number of arguments.
func (a *analysis) evaluateSupportedCall(e *sqltree.Expr, arguments []value) value {
	count := len(arguments)
	is := func(names ...string) bool { return slices.Contains(names, e.Name) }
	switch {
	case count == 0:
		return nil
	case is("lower", "upper", "lcase", "ucase", "trim", "btrim", "ltrim", "rtrim") && count == 1: // LOWER(address)
		return arguments[0].asText()
	case is("trim", "btrim", "ltrim", "rtrim") && count == 2: // RTRIM(name, '.')
		return a.evaluateTrim(arguments[0], arguments[1])
	case is("concat"): // CONCAT('%u', '@', base)
		return concatenateAll(arguments, constant(""))
	case is("concat_ws") && count > 1: // CONCAT_WS('@', login, base)
		return concatenateAll(arguments[1:], arguments[0])
	case is("coalesce", "ifnull"): // COALESCE(alias, address)
		return anyOf(arguments...)
	case is("if") && count == 3: // IF(active, goto, address)
		a.forbidKey(arguments[0], typeDoubt("boolean"))
		return anyOf(arguments[1:]...)
	case is("nullif") && count == 2: // NULLIF(goto, '%s')
		a.compare(arguments[0], arguments[1])
		return arguments[0]
	case is("min", "max") && count == 1: // MIN(address), which depends on the other rows too
		a.checkOrder(arguments[0])
		return arguments[0].indirect()
	case is("find_in_set") && count == 2: // FIND_IN_SET('%s', members)
		a.comparisons[e] = a.compare(arguments[0], a.splitStored(arguments[1], constant(",")))
		return truthValue()
	case is("any", "some", "unnest") && count == 1: // '%s' = ANY(members)
		return a.evaluateItems(e.Args[0], arguments[0])
	case is("all") && count == 1: // '%s' = ALL(members)
		return a.evaluateItems(e.Args[0], arguments[0]).indirect() // "= ALL" is true if there are no items.
	case is("string_to_array") && count == 2: // string_to_array(members, ',')
		return a.splitStored(arguments[0], arguments[1])
	case is("substring_index", "split_part") && count == 3: // SUBSTRING_INDEX('%s', '@', -1)
		return a.evaluateField(arguments[0], arguments[1], arguments[2])
	case is("replace") && count == 3: // REPLACE('%u', '-', '+')
		return a.evaluateReplace(e, arguments)
	case isFormatting(e): // LEFT('%u', 1)
		return derivedText(functionDoubt(e.Name), arguments...)
	default:
		return nil
	}
}

// concatenateAll describes some texts with a separator between them. There must be at least one.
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

// maxFormattedLength limits the positions and lengths in a call such as LEFT('%u', 1). To learn the answer for all unknown users, a copy
// looks up two invented ones, postraftprobe7q and zk9unknownpostraftuser, and compares the results. The two differ in this many characters
// at each end, so a result that has such a piece of the key cannot pass for a constant.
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
