package queryshape

import "slices"

// An expression is a sequence of tokens, in which each pair of parentheses and each CASE ... END is one node. Splitting it at a keyword
// therefore never cuts into a subquery or a function call.
type expression []node

// A node is a token. For "(" and CASE, it also has everything up to the matching ")" or END.
type node struct {
	token
	inner expression
}

// parseTree groups the tokens of a query. A group that is never closed ends with the query.
func parseTree(tokens []token) expression {
	var all expression
	for len(tokens) > 0 {
		var group expression
		group, tokens = parseGroup(tokens)
		all = append(all, group...)
		if len(tokens) > 0 {
			tokens = tokens[1:] // This skips a stray ")" or END.
		}
	}
	return all
}

// parseGroup reads up to the next unmatched ")" or END, with which rest begins.
func parseGroup(tokens []token) (group expression, rest []token) {
	for len(tokens) > 0 && !tokens[0].is(")", "end") {
		next := node{token: tokens[0]}
		tokens = tokens[1:]
		if next.is("(", "case") {
			next.inner, tokens = parseGroup(tokens)
			if len(tokens) > 0 {
				next.end = tokens[0].end
				tokens = tokens[1:]
			}
		}
		group = append(group, next)
	}
	return group, tokens
}

// index returns the position of the first of some keywords or symbols outside all groups, or -1.
func (e expression) index(texts ...string) int {
	return slices.IndexFunc(e, func(n node) bool { return n.is(texts...) })
}

func (e expression) has(texts ...string) bool {
	return e.index(texts...) >= 0
}

func (e expression) startsWith(texts ...string) bool {
	return len(e) > 0 && e[0].is(texts...)
}

func (e expression) endsWith(texts ...string) bool {
	return len(e) > 0 && e[len(e)-1].is(texts...)
}

// cut is like strings.Cut.
func (e expression) cut(texts ...string) (before, after expression, found bool) {
	i := e.index(texts...)
	if i < 0 {
		return e, nil, false
	}
	return e[:i], e[i+1:], true
}

// split is like strings.Split.
func (e expression) split(texts ...string) []expression {
	var parts []expression
	for {
		before, after, found := e.cut(texts...)
		parts = append(parts, before)
		if !found {
			return parts
		}
		e = after
	}
}

// conjuncts splits a condition at each AND, except that of BETWEEN.
func (e expression) conjuncts() []expression {
	var parts []expression
	start := 0
	isInBetween := false
	for i, n := range e {
		switch {
		case n.is("between"):
			isInBetween = true
		case n.is("and") && isInBetween:
			isInBetween = false
		case n.is("and"):
			parts = append(parts, e[start:i])
			start = i + 1
		}
	}
	return append(parts, e[start:])
}

// unwrap removes the parentheses around a whole expression.
func (e expression) unwrap() expression {
	for len(e) == 1 && e[0].is("(") {
		e = e[0].inner
	}
	return e
}

// count returns the number of matching tokens, including those in groups.
func (e expression) count(matches func(token) bool) int {
	total := 0
	for _, n := range e {
		if matches(n.token) {
			total++
		}
		total += n.inner.count(matches)
	}
	return total
}

// call returns the name and the arguments of an expression that is one function call.
func (e expression) call() (name string, arguments []expression, isCall bool) {
	if len(e) != 2 || !e[1].is("(") || e[0].kind != function && !e[0].is("any") {
		return "", nil, false
	}
	return e[0].text, e[1].inner.split(","), true
}

// qualifiedName returns the parts of the name with which an expression begins, such as mail.alias, and what follows it.
func (e expression) qualifiedName() (parts []string, rest expression) {
	for len(e) > 0 && e[0].kind == word {
		parts = append(parts, e[0].text)
		e = e[1:]
		if len(e) < 2 || !e[0].is(".") || e[1].kind != word {
			break
		}
		e = e[1:]
	}
	return parts, e
}
