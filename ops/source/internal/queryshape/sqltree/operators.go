package sqltree

// This file has the grammar of operators. Each method reads one level of precedence, from the loosest to the tightest:
//
//	expression   a OR b
//	exclusion    a XOR b
//	conjunction  a AND b
//	negation     NOT a
//	test         a IS NULL
//	comparison   a = b, a IN (b), a LIKE b, a BETWEEN b AND c
//	calculation  a + b, a || b, and every other operator with two operands
//	prefixed     -a, BINARY a
//	suffixed     a COLLATE b, a::text, a[1]
//
// Servers disagree about the meaning of "a = b LIKE c", so comparisons cannot be chained. The operators of a calculation are all read
// from left to right, because the tree is never used to compute a value.

func (p *parser) expressions() []*Expr {
	return commaList(p, p.expression)
}

func (p *parser) expression() *Expr {
	if p.syntax.HasPipesAsOr {
		return p.chain(p.exclusion, "or", "||")
	}
	return p.chain(p.exclusion, "or")
}

func (p *parser) exclusion() *Expr {
	return p.chain(p.conjunction, "xor")
}

func (p *parser) conjunction() *Expr {
	if p.syntax.HasAmpersandsAsAnd {
		return p.chain(p.negation, "and", "&&")
	}
	return p.chain(p.negation, "and")
}

// chain reads operands with any of some operators between them.
func (p *parser) chain(operand func() *Expr, operators ...string) *Expr {
	first := p.peek()
	left := operand()
	for p.peek().Is(operators...) {
		name := p.take().Text
		left = p.operator(first, name, left, operand())
	}
	return left
}

// operator adds an operator whose operands have just been read.
func (p *parser) operator(first Token, name string, operands ...*Expr) *Expr {
	return p.add(first, Expr{Kind: Operator, Name: name, Args: operands})
}

func (p *parser) negation() *Expr {
	first := p.peek()
	if p.accept("not") {
		return p.operator(first, "not", p.negation())
	}
	return p.test()
}

func (p *parser) test() *Expr {
	first := p.peek()
	tested := p.comparison()
	if !p.accept("is") {
		return tested
	}
	name := "is "
	if p.accept("not") {
		name = "is not "
	}
	if p.accept("distinct", "from") {
		return p.operator(first, name+"distinct from", tested, p.calculation())
	}
	if !p.peek().Is("null", "true", "false", "unknown") {
		p.fail()
	}
	name += p.take().Text
	return p.operator(first, name, tested)
}

func comparisonSymbols() []string {
	return []string{"=", "<>", "!=", "<=>", "<", "<=", ">", ">="}
}

func (p *parser) comparison() *Expr {
	first := p.peek()
	left := p.calculation()
	if p.peek().Is(comparisonSymbols()...) {
		name := p.take().Text
		return p.operator(first, name, left, p.calculation())
	}

	negation := ""
	if p.accept("not") {
		negation = "not "
	}
	name := negation + p.peek().Text
	switch {
	case p.accept("in"):
		return p.operator(first, name, append([]*Expr{left}, p.candidates()...)...)
	case p.accept("between"):
		low := p.calculation()
		p.expect("and")
		return p.operator(first, name, left, low, p.calculation())
	case p.acceptOneOf("like", "ilike", "rlike", "regexp") || p.accept("similar", "to"):
		operands := []*Expr{left, p.calculation()}
		if p.accept("escape") {
			operands = append(operands, p.calculation())
		}
		return p.operator(first, name, operands...)
	case negation != "":
		p.fail()
	}
	return left
}

// candidates reads the list or the subquery after IN.
func (p *parser) candidates() []*Expr {
	if !p.peek().Is("(") {
		p.fail()
	}
	list := p.operand()
	if list.Kind == Row {
		return list.Args
	}
	return []*Expr{list}
}

func (p *parser) calculation() *Expr {
	first := p.peek()
	left := p.prefixed()
	for p.isAtCalculation() {
		name := p.take().Text
		if name == "||" {
			name = "concat"
		}
		left = p.operator(first, name, left, p.prefixed())
	}
	return left
}

func (p *parser) isAtCalculation() bool {
	switch next := p.peek(); {
	case next.Is("||"):
		return !p.syntax.HasPipesAsOr
	case next.Is("&&"):
		return !p.syntax.HasAmpersandsAsAnd
	case next.Is("(", ")", "[", "]", ",", ".", ";"), next.Is(comparisonSymbols()...):
		return false
	default:
		return next.Kind == SymbolToken || next.Is("div", "mod")
	}
}

func (p *parser) prefixed() *Expr {
	first := p.peek()
	switch {
	case p.acceptOneOf("-", "+", "!", "~"):
		return p.operator(first, first.Text, p.prefixed())
	case p.accept("binary"):
		return p.add(first, Expr{Kind: Cast, Name: "binary", Args: []*Expr{p.prefixed()}})
	default:
		return p.suffixed()
	}
}

func (p *parser) suffixed() *Expr {
	first := p.peek()
	e := p.operand()
	for {
		switch {
		case p.accept("collate"):
			e = p.add(first, Expr{Kind: Collate, Name: p.nameOrString(), Args: []*Expr{e}})
		case p.accept("::"):
			e = p.cast(first, e)
		case p.accept("at", "time", "zone"):
			e = p.operator(first, "at time zone", e, p.operand())
		case p.accept("["):
			index := p.expression()
			p.expect("]")
			e = p.operator(first, "[]", e, index)
		default:
			return e
		}
	}
}
