// Package macro expands the templates that Postfix evaluates for each message, such as luser_relay (mac_expand.c).
package macro

import "strings"

// Expand replaces $name, ${name}, $(name), ${name?text}, ${name:text} and ${name?{text}:{text}}. complete is false if the
// result needs the value of a name that is not in values.
func Expand(template string, values map[string]string) (result string, complete bool) {
	e := expansion{values: values}
	e.expand(template)
	return e.result.String(), !e.undefined
}

// An expansion is the state of one call of Expand.
type expansion struct {
	values    map[string]string
	result    strings.Builder
	undefined bool
}

// expand appends the expansion of a template to the result.
func (e *expansion) expand(template string) {
	for {
		literal, rest, found := strings.Cut(template, "$")
		e.result.WriteString(literal)
		if !found || rest == "" {
			return
		}

		var expression string
		switch rest[0] {
		case '$':
			e.result.WriteByte('$')
			template = rest[1:]
			continue
		case '{':
			expression, template = cutEnclosed(rest, '{', '}')
		case '(':
			expression, template = cutEnclosed(rest, '(', ')')
		default:
			expression, template = cutName(rest)
		}
		e.evaluate(expression)
	}
}

// evaluate appends the value of a name, or the chosen branch of a conditional.
func (e *expansion) evaluate(expression string) {
	name, rest := cutName(strings.TrimSpace(expression))
	value, defined := e.values[name]
	rest = strings.TrimSpace(rest)

	switch {
	case strings.HasPrefix(rest, "?"):
		ifSet, rest := cutBranch(rest[1:])
		ifEmpty, _ := cutBranch(strings.TrimPrefix(rest, ":"))
		if value != "" {
			e.expand(ifSet)
		} else {
			e.expand(ifEmpty)
		}
	case strings.HasPrefix(rest, ":"):
		ifEmpty, _ := cutBranch(rest[1:])
		if value == "" {
			e.expand(ifEmpty)
		}
	case defined:
		e.result.WriteString(value)
	default:
		e.undefined = true
	}
}

// cutBranch removes one branch of a conditional: the text in braces, or else all of the text.
func cutBranch(text string) (branch, rest string) {
	trimmed := strings.TrimSpace(text)
	if !strings.HasPrefix(trimmed, "{") {
		return text, ""
	}
	branch, rest = cutEnclosed(trimmed, '{', '}')
	return branch, strings.TrimSpace(rest)
}

// cutName removes the letters, digits and underscores at the start of text.
func cutName(text string) (name, rest string) {
	rest = strings.TrimLeft(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")
	return text[:len(text)-len(rest)], rest
}

// cutEnclosed returns the text between the opening bracket at the start of text and its closing bracket.
func cutEnclosed(text string, opening, closing byte) (inner, rest string) {
	depth := 0
	for i := range len(text) {
		switch text[i] {
		case opening:
			depth++
		case closing:
			depth--
		}
		if depth == 0 {
			return text[1:i], text[i+1:]
		}
	}
	return text[1:], ""
}
