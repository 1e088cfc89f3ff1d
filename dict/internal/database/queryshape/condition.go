package queryshape

import "slices"

// This file cuts the tokens of an SQL query into conditions, so that each comparison can be examined alone. For example:
//
//	SELECT goto FROM alias WHERE LOWER(address) = '%s' AND domain IN (SELECT name FROM domain)
//
// has the conditions "goto" (resultList), "alias" and "domain" (tableList), "LOWER(address) = '%s'" and "domain IN" (restriction), and
// "name" (nestedList). Empty conditions may occur too. The order of the conditions has no meaning.

// A clause is the part of a SELECT in which a condition stands.
type clause int

const (
	noClause    clause = iota // outside any SELECT, as in WITH or CALL
	resultList                // the columns that the query returns
	nestedList                // the columns that a subquery returns
	tableList                 // FROM and JOIN
	restriction               // WHERE, ON, USING, HAVING and ORDER BY
)

// A condition is a run of tokens between two keywords such as AND or WHERE. The arguments of its functions are a part of it, but a subquery
// or a CASE has conditions of its own.
type condition struct {
	clause clause
	tokens []token

	// hasKey says that the key, or a value that is computed from it, is among the operands.
	hasKey bool

	// hasEmbeddedKey says that such a value comes from a subquery or a CASE.
	hasEmbeddedKey bool

	// isCaseOperand says that the condition is a value which CASE may compare with the key, as in CASE '%u' WHEN name, or which it passes
	// on to such a comparison, as in '%s' = CASE WHEN ... THEN name END.
	isCaseOperand bool
}

// has reports whether the condition has one of some keywords, functions or symbols.
func (c condition) has(texts ...string) bool {
	return slices.ContainsFunc(c.tokens, func(t token) bool { return t.is(texts...) })
}

// texts returns the texts of the tokens of one kind.
func (c condition) texts(kind tokenKind) []string {
	var texts []string
	for _, t := range c.tokens {
		if t.kind == kind {
			texts = append(texts, t.text)
		}
	}
	return texts
}

// functionsAroundKey returns the functions that have the key among their arguments. If the key comes from a subquery or a CASE, whose place
// among the tokens is not known, that is assumed of all.
func (c condition) functionsAroundKey() []string {
	if c.hasEmbeddedKey {
		return c.texts(function)
	}
	var around []string
	var open []token // the token before each open parenthesis
	var previous token
	for _, t := range c.tokens {
		switch {
		case t.is("(", "case"):
			open = append(open, previous)
		case t.is(")", "end") && len(open) > 0:
			open = open[:len(open)-1]
		case t.hasKey():
			around = append(around, condition{tokens: open}.texts(function)...)
		}
		previous = t
	}
	return around
}

// A splitter cuts the tokens of a query into conditions.
type splitter struct {
	rest       []token
	last       token // the one that was consumed last
	conditions []condition
}

func splitConditions(tokens []token) []condition {
	s := &splitter{rest: tokens}
	for len(s.rest) > 0 {
		s.conditions = append(s.conditions, s.readGroup(noClause)...)
	}
	return s.conditions
}

// readGroup consumes the tokens up to the next unmatched ")" or END, and returns the conditions on that level. Those of deeper levels are
// added to s.conditions. outer is the clause in which the group stands.
func (s *splitter) readGroup(outer clause) []condition {
	group := []condition{{clause: outer}}
	for len(s.rest) > 0 {
		t := s.rest[0]
		s.rest = s.rest[1:]
		s.last = t
		current := &group[len(group)-1]
		switch {
		case t.is(")", "end"):
			return group
		case t.is("(", "case"):
			s.embed(current, t)
		case t.is("and", "or", "&&", "when", "then", "else"):
			group = append(group, condition{clause: current.clause})
		case t.is("select") && outer == noClause:
			group = append(group, condition{clause: resultList})
		case t.is("select"):
			group = append(group, condition{clause: nestedList})
		case t.is("from", "join"):
			group = append(group, condition{clause: tableList})
		case t.is("where", "on", "using", "having", "order", "group", "limit"):
			group = append(group, condition{clause: restriction})
		case t.is("union", "intersect", "except", ";"):
			group = append(group, condition{clause: outer})
		default:
			current.tokens = append(current.tokens, t)
			current.hasKey = current.hasKey || t.hasKey()
		}
	}
	return group
}

// embed reads the group that "(" or CASE opens within a condition. A simple group, such as the arguments of a function, becomes a part of
// the parent. One with several conditions is added to s.conditions, and the parent only learns whether its value depends on the key.
func (s *splitter) embed(parent *condition, opening token) {
	outer := parent.clause
	if outer == noClause && parent.has("as") {
		outer = tableList // WITH defines a table.
	}
	inner := s.readGroup(outer)
	if isSimple := len(inner) == 1; isSimple {
		parent.tokens = slices.Concat(parent.tokens, []token{opening}, inner[0].tokens, []token{s.last})
		parent.hasKey = parent.hasKey || inner[0].hasKey
		parent.hasEmbeddedKey = parent.hasEmbeddedKey || inner[0].hasEmbeddedKey
		return
	}

	// A subquery has clauses of its own, whereas the conditions of a CASE or of (a OR b) stay in the outer clause.
	isSubquery := slices.ContainsFunc(inner, func(c condition) bool { return c.clause == nestedList || c.clause != outer })
	if opening.is("case") {
		markCaseOperands(inner)
	}
	for _, c := range inner {
		// The value of (SELECT LOWER('%s')) is computed from the key. That of (SELECT id FROM t WHERE name LIKE '%s') is not.
		onlySelectsRows := isSubquery && c.clause == restriction
		if c.hasKey && !onlySelectsRows && !yieldsTruth(c) {
			parent.hasKey = true
			parent.hasEmbeddedKey = true
		}
	}
	s.conditions = append(s.conditions, inner...)
}

// markCaseOperands sets isCaseOperand in the conditions of a CASE. The values of a CASE in the result are not compared with anything.
func markCaseOperands(parts []condition) {
	comparesKey := parts[0].hasKey
	for i, c := range parts {
		parts[i].isCaseOperand = !yieldsTruth(c) && !matchesPattern(c) && (comparesKey || c.clause == restriction)
	}
}

// yieldsTruth reports whether a condition is a comparison, whose result says nothing more about the key. IF(a = b, '%s', c) contains a
// comparison, but yields one of its other arguments.
func yieldsTruth(c condition) bool {
	return c.has("=", "<>", "!=", "in") && !c.has("if")
}
