package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// columnMark stands for the value of a column in the text of an operand, as keyMark does for the key.
const columnMark = "\x01"

const marks = keyMark + columnMark

// An operand is one side of a comparison that only joins or splits texts, so that their words stay recognizable. The operand
// CONCAT('%u', '@', target) has the text keyMark + "@" + columnMark, and the column "target".
type operand struct {
	text    string
	columns [][]string // the qualified name of each columnMark
	verbs   string     // the letter of each keyMark, such as "u"
	splitAt string     // the separators at which a function takes the value apart; empty if the whole value is compared
}

var (
	// gluesWords matches the text of an operand in which the key or a column touches another word.
	gluesWords = regexp.MustCompile(`[\pL\d` + marks + `][` + marks + `]|[` + marks + `][\pL\d]`)

	// listSeparator matches the texts at which an operand may be split.
	listSeparator = regexp.MustCompile(`^[[:punct:]\s]+$`)
)

// parseOperand returns the operand for an expression. ok is false if the expression does anything else, such as cutting a prefix.
func parseOperand(e expression) (parsed operand, ok bool) {
	e = withoutConversions(e.unwrap())
	if e.has("||") {
		return joinOperands(e.split("||"), "")
	}
	if len(e) == 1 && e[0].kind == literal {
		return operand{text: e[0].text, verbs: e[0].verbs}, true
	}
	if name, rest := e.qualifiedName(); len(name) > 0 && len(rest) == 0 {
		return operand{text: columnMark, columns: [][]string{name}}, true
	}
	if name, arguments, isCall := e.call(); isCall {
		return parseCall(name, arguments)
	}
	return operand{}, false
}

// withoutConversions removes BINARY, COLLATE and PostgreSQL's casts to text from the ends of an expression.
func withoutConversions(e expression) expression {
	if e.startsWith("binary") {
		e = e[1:]
	}
	for len(e) > 2 {
		operator := e[len(e)-2]
		isCast := operator.is("::") && e[len(e)-1].is("text", "varchar", "citext")
		if !isCast && !operator.is("collate") {
			break
		}
		e = e[:len(e)-2]
	}
	return e
}

func parseCall(name string, arguments []expression) (parsed operand, ok bool) {
	switch name {
	case "lower", "upper", "lcase", "ucase", "trim":
		return parseOperand(arguments[0])
	case "concat":
		return joinOperands(arguments, "")
	case "concat_ws":
		separator, isConstant := constantText(arguments[0])
		joined, ok := joinOperands(arguments[1:], separator)
		return joined, ok && isConstant
	case "any":
		return splitOperand(arguments[0], ",")
	case "substring_index", "split_part", "string_to_array":
		if len(arguments) < 2 {
			return operand{}, false
		}
		separator, _ := constantText(arguments[1])
		return splitOperand(arguments[0], separator)
	default:
		return operand{}, false
	}
}

func constantText(e expression) (text string, isConstant bool) {
	if len(e) != 1 || e[0].kind != literal || e[0].hasKey() {
		return "", false
	}
	return e[0].text, true
}

func joinOperands(parts []expression, separator string) (joined operand, ok bool) {
	var texts []string
	for _, part := range parts {
		next, ok := parseOperand(part)
		if !ok {
			return operand{}, false
		}
		texts = append(texts, next.text)
		joined.columns = slices.Concat(joined.columns, next.columns)
		joined.verbs += next.verbs
		joined.splitAt += next.splitAt
	}
	joined.text = strings.Join(texts, separator)
	return joined, true
}

// splitOperand returns the operand for a part of a key or of a column. A part of a longer text may lack either.
func splitOperand(whole expression, separator string) (part operand, ok bool) {
	part, ok = parseOperand(whole)
	part.splitAt += separator
	isOneValue := part.text == keyMark || part.text == columnMark
	return part, ok && isOneValue && listSeparator.MatchString(separator)
}

// isColumn reports whether the operand is the whole value of one column.
func (o operand) isColumn() bool {
	return o.text == columnMark && o.splitAt == ""
}

// isDomainOfKey reports whether the operand is '%d', and nothing else.
func (o operand) isDomainOfKey() bool {
	return o.text == keyMark && o.verbs == "d" && o.splitAt == ""
}

// A comparison is a condition that holds only if two operands are equal.
type comparison struct {
	left, right operand
}

// parseEquality returns the comparisons of which one must hold for a condition to be true. It returns nil for any other condition.
func parseEquality(condition expression) []comparison {
	if name, arguments, _ := condition.call(); name == "find_in_set" && len(arguments) == 2 {
		item, isOperand := parseOperand(arguments[0])
		list, isList := splitOperand(arguments[1], ",")
		return comparisonsIf(isOperand && isList, item, list)
	}

	before, after, found := condition.cut("=", "in", "like", "ilike")
	left, isOperand := parseOperand(before)
	if !found || !isOperand {
		return nil
	}
	switch operator := condition[len(before)]; {
	case operator.is("="):
		right, isOperand := parseOperand(after)
		return comparisonsIf(isOperand, left, right)
	case operator.is("in") && after.unwrap().startsWith("select"):
		return parseSelectedKey(left, after.unwrap())
	case operator.is("in"):
		return parseAlternatives(left, after.unwrap().split(","))
	default:
		return parseLike(left, after)
	}
}

// parseLike accepts the patterns that only ask for equality; see pattern.go.
func parseLike(left operand, pattern expression) []comparison {
	if len(pattern) != 1 || !keyAsPattern.MatchString(pattern[0].text) {
		return nil
	}
	right, isOperand := parseOperand(pattern)
	if strings.HasPrefix(right.text, "%@") {
		// The pattern '%%@%d' compares the key with the part of the value after its "@".
		right.text = keyMark
		left.splitAt += "@"
	}
	return comparisonsIf(isOperand, left, right)
}

// parseSelectedKey accepts address IN (SELECT CONCAT('%u', '@', base) FROM ...), whose subquery only returns values that contain the key.
func parseSelectedKey(left operand, subquery expression) []comparison {
	if left.verbs != "" || subquery.has("union", "intersect", "except") {
		return nil
	}
	result, _, _ := subquery[1:].cut("from")
	right, isOperand := parseOperand(result)
	return comparisonsIf(isOperand && right.verbs != "", left, right)
}

func parseAlternatives(left operand, alternatives []expression) []comparison {
	var all []comparison
	for _, alternative := range alternatives {
		right, isOperand := parseOperand(alternative)
		parsed := comparisonsIf(isOperand, left, right)
		if parsed == nil {
			return nil
		}
		all = append(all, parsed...)
	}
	return all
}

func comparisonsIf(areOperands bool, left, right operand) []comparison {
	if !areOperands || gluesWords.MatchString(left.text) || gluesWords.MatchString(right.text) {
		return nil
	}
	return []comparison{{left: left, right: right}}
}

// joinsValues reports whether an expression has a concatenation that glues the key or a column to another one, as CONCAT(first, last)
// does. The result is a word that no cell contains.
func joinsValues(e expression) bool {
	for i, n := range e {
		if n.is("concat") && i+1 < len(e) {
			joined, _ := parseOperand(e[i : i+2])
			if gluesWords.MatchString(joined.text) {
				return true
			}
		}
		if joinsValues(n.inner) {
			return true
		}
	}
	return false
}

func (o operand) hasKey() bool {
	return o.verbs != ""
}

// isColumnAlone reports whether an operand is one column, or a piece of it, with nothing concatenated.
func (o operand) isColumnAlone() bool {
	return o.text == columnMark
}

// isKeyAlone reports whether an operand is the key, or a piece of it, with nothing concatenated.
func (o operand) isKeyAlone() bool {
	return o.text == keyMark
}

// isSplit reports whether a function such as SUBSTRING_INDEX takes the value apart.
func (o operand) isSplit() bool {
	return o.splitAt != ""
}

func (o operand) isSplitAt(separator string) bool {
	return strings.Contains(o.splitAt, separator)
}

// fixedLocalPart matches the text of an operand in which something other than the key stands before "@", as in 'postmaster@%d'.
var fixedLocalPart = regexp.MustCompile(`[^` + keyMark + `]@`)

// suppliesLocalPart reports whether an address that equals an operand with the key must have its local part from the key.
func (o operand) suppliesLocalPart() bool {
	return !fixedLocalPart.MatchString(o.text)
}
