package maincf

import (
	"errors"
	"fmt"
	"strings"

	"postraft/dict"
)

// maxNesting is Postfix's limit on the depth of an expansion, which ends a cycle of references.
const maxNesting = 100

const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

// A Lookup returns the unexpanded value of a name.
type Lookup func(name string) (value string, defined bool)

// An Expansion is a text whose expressions have been replaced.
type Expansion struct {
	Text string

	// Undefined lists the names that have no value to insert. It lacks those that a conditional only tests.
	Undefined []string

	// Computed is true if the text depends on more than plain references: a conditional, a comparison or a function.
	Computed bool
}

// A ValueError says that the fault of an expansion is in the value of a name to which the text refers, directly or not.
type ValueError struct {
	Name string
	Err  error
}

func (e *ValueError) Error() string {
	return fmt.Sprintf("in $%s: %v", e.Name, e.Err)
}

func (e *ValueError) Unwrap() error {
	return e.Err
}

// ExpandValue replaces the expressions of postconf(5) in the value of a parameter, and in the values to which it refers:
//
//	$name, ${name}, $(name), $$
//	${name?value}, ${name:value}, ${name?{value}:{value}}
//	${{a} OP {b} ? {value} : {value}}, where OP is one of == != < <= >= >, optionally followed by "level"
//	${domain_to_ascii{value}}, ${domain_to_utf8{value}}
//
// Like Postfix, it finds no error in a branch that is not taken. After an error, the Expansion has the text up to there.
// An error never quotes a value, which may be a password.
func ExpandValue(text string, lookup Lookup) (Expansion, error) {
	e := &expansion{lookup: lookup}
	e.insert = e.expandValueOf
	return e.run(text)
}

// ExpandTemplate is like ExpandValue, but inserts the values as they are. Postfix does that in the templates that it
// evaluates for each message, such as luser_relay.
func ExpandTemplate(text string, values map[string]string) (Expansion, error) {
	e := &expansion{
		lookup: func(name string) (string, bool) {
			value, ok := values[name]
			return value, ok
		},
		insert: func(_, value string) (string, error) {
			return value, nil
		},
	}
	return e.run(text)
}

// An expansion is the state of one call of ExpandValue or ExpandTemplate.
type expansion struct {
	lookup Lookup
	insert func(name, value string) (string, error) // returns the text that replaces a reference

	depth  int
	result Expansion
}

func (e *expansion) run(text string) (Expansion, error) {
	expanded, err := e.expand(text)
	e.result.Text = expanded
	return e.result, err
}

// expandValueOf expands the value of a name. An error names the innermost value.
func (e *expansion) expandValueOf(name, value string) (string, error) {
	expanded, err := e.expand(value)
	_, isLocated := errors.AsType[*ValueError](err)
	if err != nil && !isLocated {
		return expanded, &ValueError{Name: name, Err: err}
	}
	return expanded, err
}

// expand replaces each expression in a text.
func (e *expansion) expand(text string) (string, error) {
	if e.depth > maxNesting {
		return "", errors.New("the references form a cycle, or are nested too deeply")
	}
	e.depth++
	defer func() { e.depth-- }()

	var out strings.Builder
	for {
		literal, rest, found := strings.Cut(text, "$")
		out.WriteString(literal)
		if !found {
			return out.String(), nil
		}
		if strings.HasPrefix(rest, "$") {
			out.WriteByte('$')
			text = rest[1:]
			continue
		}

		expression, rest, err := cutExpression(rest)
		if err != nil {
			return out.String(), err
		}
		value, err := e.evaluate(expression)
		out.WriteString(value)
		if err != nil {
			return out.String(), err
		}
		text = rest
	}
}

// evaluate returns the value of an expression, which has lost its "$" and its brackets.
func (e *expansion) evaluate(expression string) (string, error) {
	name, rest := cutName(trimBlanks(expression))
	rest = trimBlanks(rest)
	if rest == "" {
		return e.reference(name)
	}

	e.result.Computed = true
	switch {
	case rest[0] == '{' && name == "":
		return e.comparison(rest)
	case rest[0] == '{':
		return e.call(name, rest)
	default:
		// Postfix tests the unexpanded value, so a reference to an empty parameter counts as not empty.
		value, _ := e.lookup(name)
		return e.choose(value, rest)
	}
}

// reference returns the value of $name.
func (e *expansion) reference(name string) (string, error) {
	value, defined := e.lookup(name)
	if !defined {
		e.result.Undefined = append(e.result.Undefined, name)
		return "", nil
	}
	return e.insert(name, value)
}

// comparison returns the value of "{a} OP {b}" and of the branches that may follow.
func (e *expansion) comparison(text string) (string, error) {
	left, rest, err := e.operand(text)
	if err != nil {
		return "", err
	}
	end := strings.IndexAny(rest, dict.Blanks+"{")
	if end < 0 {
		return "", errors.New(`a comparison is not of the form "{a} == {b}"`)
	}
	operator := rest[:end]
	right, rest, err := e.operand(trimBlanks(rest[end:]))
	if err != nil {
		return "", err
	}

	holds, err := compare(left, operator, right)
	if err != nil {
		return "", err
	}
	outcome := ""
	if holds {
		outcome = "true"
	}
	if rest == "" {
		return outcome, nil
	}
	return e.choose(outcome, rest)
}

// operand removes the text in braces from the start of text, and expands it.
func (e *expansion) operand(text string) (value, rest string, err error) {
	if !strings.HasPrefix(text, "{") {
		return "", "", errors.New("an operand of a comparison lacks its braces")
	}
	inner, rest, err := cutEnclosed(text, '{', '}')
	if err != nil {
		return "", "", err
	}
	value, err = e.expand(inner)
	return value, trimBlanks(rest), err
}

// call returns the value of a function. text is the argument in braces.
func (e *expansion) call(function, text string) (string, error) {
	argument, rest, err := e.operand(text)
	if err != nil {
		return "", err
	}
	if rest != "" {
		return "", errors.New("text follows the argument of a function")
	}
	return apply(function, strings.Trim(argument, dict.Blanks))
}

// choose expands one of the branches in "?ifSet", ":ifEmpty" or "?{ifSet}:ifEmpty", depending on a value.
func (e *expansion) choose(value, branches string) (string, error) {
	ifSet, rest, err := cutBranch(branches, "?")
	if err != nil {
		return "", err
	}
	ifEmpty, rest, err := cutBranch(rest, ":")
	if err != nil {
		return "", err
	}
	if rest != "" {
		return "", errors.New("an expression is not of the form ${name}, ${name?{value}:{value}} or ${name:{value}}")
	}
	if value != "" {
		return e.expand(ifSet)
	}
	return e.expand(ifEmpty)
}

// cutExpression removes what belongs to a "$" from the text that follows it: a name, or anything in brackets.
func cutExpression(text string) (expression, rest string, err error) {
	switch {
	case strings.HasPrefix(text, "{"):
		expression, rest, err = cutEnclosed(text, '{', '}')
	case strings.HasPrefix(text, "("):
		expression, rest, err = cutEnclosed(text, '(', ')')
	default:
		expression, rest = cutName(text)
	}
	if err == nil && expression == "" {
		return "", "", errors.New(`a "$" has no name; write "$$" for a dollar sign`)
	}
	return expression, rest, err
}

// cutBranch removes a branch of a conditional, if text starts with its mark. The branch is the text in braces, or else all
// of the text.
func cutBranch(text, mark string) (branch, rest string, err error) {
	text, found := strings.CutPrefix(text, mark)
	if !found {
		return "", text, nil
	}
	if !strings.HasPrefix(trimBlanks(text), "{") {
		return text, "", nil
	}
	branch, rest, err = cutEnclosed(trimBlanks(text), '{', '}')
	return branch, trimBlanks(rest), err
}

// cutName removes the letters, digits and underscores at the start of text.
func cutName(text string) (name, rest string) {
	rest = strings.TrimLeft(text, nameCharacters)
	return text[:len(text)-len(rest)], rest
}

// cutEnclosed returns the text between the opening bracket at the start of text and its closing bracket.
func cutEnclosed(text string, opening, closing byte) (inner, rest string, err error) {
	depth := 0
	for i := range len(text) {
		switch text[i] {
		case opening:
			depth++
		case closing:
			depth--
		}
		if depth == 0 {
			return text[1:i], text[i+1:], nil
		}
	}
	return "", "", fmt.Errorf(`an expression lacks its closing "%c"`, closing)
}

// trimBlanks removes white space from the start of text.
func trimBlanks(text string) string {
	return strings.TrimLeft(text, dict.Blanks)
}
