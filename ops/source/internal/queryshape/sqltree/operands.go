package sqltree

// This file has the grammar of operands: constants, columns, function calls, casts, CASE, and anything in parentheses.

import (
	"strconv"
	"strings"
)

func (p *parser) operand() *Expr {
	first := p.peek()
	switch {
	case first.Kind == StringToken:
		return p.add(first, Expr{Kind: Text, Name: p.take().Text})
	case first.Kind == NumberToken, first.Is("true", "false"):
		return p.add(first, Expr{Kind: Number, Name: p.take().Text})
	case p.accept("null"):
		return p.add(first, Expr{Kind: Null})
	case p.accept("*"):
		return p.add(first, Expr{Kind: Star})
	case p.accept("("):
		return p.parenthesized(first)
	case p.accept("array", "["):
		items := p.expressions()
		p.expect("]")
		return p.add(first, Expr{Kind: Row, Args: items})
	case p.accept("case"):
		return p.caseBranches(first)
	case p.accept("interval"):
		amount := p.calculation()
		p.acceptOneOf("second", "minute", "hour", "day", "week", "month", "quarter", "year")
		return p.add(first, Expr{Kind: Interval, Args: []*Expr{amount}})
	case p.acceptOneOf("current_date", "current_time", "current_timestamp", "localtime", "localtimestamp", "utc_date", "utc_timestamp"):
		return p.clock(first)
	case first.Kind == WordToken && p.peekAt(1).Kind == StringToken:
		return p.typedString()
	case first.Is("select", "from", "where", "and", "or", "not", "when", "then", "else", "distinct"):
		p.fail()
	}
	return p.columnOrCall()
}

// parenthesized reads what follows "(": a subquery, one expression, or a list of them.
func (p *parser) parenthesized(first Token) *Expr {
	if p.peek().Is("select", "with") {
		return p.finishSubquery(first, p.query())
	}
	items := p.expressions()
	if len(items) == 1 && items[0].Kind == Subquery && p.isAtSetOperator() { // as in ((SELECT 1) UNION (SELECT 2))
		return p.finishSubquery(first, p.finishQuery(items[0].Query))
	}
	p.expect(")")
	if len(items) == 1 {
		return items[0]
	}
	return p.add(first, Expr{Kind: Row, Args: items})
}

func (p *parser) finishSubquery(first Token, query *Query) *Expr {
	p.expect(")")
	return p.add(first, Expr{Kind: Subquery, Query: query})
}

// caseBranches reads what follows CASE.
func (p *parser) caseBranches(first Token) *Expr {
	e := Expr{Kind: Case}
	if !p.peek().Is("when") {
		e.Subject = p.expression()
	}
	for p.accept("when") {
		e.Tests = append(e.Tests, p.expression())
		p.expect("then")
		e.Args = append(e.Args, p.expression())
	}
	if p.accept("else") {
		e.Args = append(e.Args, p.expression())
	}
	p.expect("end")
	return p.add(first, e)
}

// clock reads the rest of a function such as CURRENT_DATE, whose parentheses are optional.
func (p *parser) clock(first Token) *Expr {
	if p.accept("(") {
		return p.call(first, first.Text)
	}
	return p.add(first, Expr{Kind: Call, Name: first.Text})
}

// typedString reads a string after a word, such as _utf8mb4'a', E'a' or DATE '2030-01-01'.
func (p *parser) typedString() *Expr {
	prefix := p.take()
	text := p.operand()
	if prefix.Is("e", "n") {
		return text
	}
	if characterSet, isCharacterSet := strings.CutPrefix(prefix.Text, "_"); isCharacterSet {
		return p.add(prefix, Expr{Kind: Convert, Name: characterSet, Args: []*Expr{text}})
	}
	if !prefix.Is("date", "time", "timestamp", "timestamptz", "text", "inet", "x", "b") {
		p.fail()
	}
	return p.add(prefix, Expr{Kind: Cast, Name: prefix.Text, Args: []*Expr{text}})
}

func (p *parser) columnOrCall() *Expr {
	first := p.peek()
	parts := p.qualifiedName()
	last := parts[len(parts)-1].Text
	switch {
	case p.accept("("):
		return p.call(first, functionName(parts))
	case p.accept(".", "*"):
		return p.add(first, Expr{Kind: Star, Qualifier: last})
	case len(parts) > 1:
		return p.add(first, Expr{Kind: Column, Name: last, Qualifier: parts[len(parts)-2].Text})
	default:
		return p.add(first, Expr{Kind: Column, Name: last})
	}
}

func functionName(parts []Token) string {
	last := parts[len(parts)-1]
	if len(parts) > 1 || last.Quote != "" {
		return strconv.Quote(last.Text)
	}
	return last.Text
}

// call reads what follows the name of a function and its "(".
func (p *parser) call(first Token, name string) *Expr {
	var arguments []*Expr
	switch {
	case name == "cast" || name == "convert":
		return p.conversion(first)
	case p.peek().Is(")"):
	case p.peek().Is("select", "with"): // as in EXISTS (SELECT 1)
		start := p.peek()
		arguments = []*Expr{p.add(start, Expr{Kind: Subquery, Query: p.query()})}
	case name == "trim":
		arguments = p.trimArguments()
	case name == "position":
		arguments = []*Expr{p.calculation()}
		p.expect("in")
		arguments = append(arguments, p.calculation())
	default:
		arguments = p.arguments()
	}
	p.expect(")")
	return p.add(first, Expr{Kind: Call, Name: name, Args: arguments})
}

// arguments reads those of most functions. Some have keywords between them, as in GROUP_CONCAT(DISTINCT a ORDER BY b SEPARATOR ' ').
func (p *parser) arguments() []*Expr {
	p.accept("distinct")
	arguments := commaList(p, p.sortKey)
	for p.acceptOneOf("from", "for", "separator") || p.accept("order", "by") {
		arguments = append(arguments, commaList(p, p.sortKey)...)
	}
	return arguments
}

// trimArguments returns the text to trim, and then the characters to remove if the call names any.
func (p *parser) trimArguments() []*Expr {
	p.acceptOneOf("both", "leading", "trailing")
	p.accept("from")
	arguments := p.expressions()
	if p.accept("from") {
		return append([]*Expr{p.expression()}, arguments...)
	}
	return arguments
}

// conversion reads the rest of CAST(a AS type), CONVERT(a, type) or CONVERT(a USING character set).
func (p *parser) conversion(first Token) *Expr {
	e := p.expression()
	switch {
	case p.accept("using"):
		e = p.add(first, Expr{Kind: Convert, Name: p.nameOrString(), Args: []*Expr{e}})
	case p.acceptOneOf("as", ","):
		e = p.cast(first, e)
	default:
		p.fail()
	}
	if p.accept("character", "set") || p.accept("charset") {
		e = p.add(first, Expr{Kind: Convert, Name: p.nameOrString(), Args: []*Expr{e}})
	}
	if p.accept("collate") {
		e = p.add(first, Expr{Kind: Collate, Name: p.nameOrString(), Args: []*Expr{e}})
	}
	p.expect(")")
	e.Span = p.spanFrom(first)
	return e
}

// cast reads the type to which an operand is converted, such as VARCHAR(255) or text[].
func (p *parser) cast(first Token, operand *Expr) *Expr {
	e := Expr{Kind: Cast, Name: p.name().Text, Args: []*Expr{operand}}
	for p.peek().Is("varying", "precision", "integer", "int", "with", "without", "time", "zone") {
		e.Name += " " + p.take().Text
	}
	if p.accept("(") {
		length, err := strconv.Atoi(p.expressions()[0].Name)
		if err != nil || length == 0 {
			p.fail()
		}
		e.Length = length
		p.expect(")")
	}
	if p.accept("[", "]") {
		e.Name += "[]"
	}
	return p.add(first, e)
}

// nameOrString reads an alias, or the name of a collation or a character set, which MySQL also accepts as a string.
func (p *parser) nameOrString() string {
	if p.peek().Kind == StringToken {
		return strings.ToLower(p.take().Text)
	}
	return p.name().Text
}
