package sqltree

// This file has the grammar of queries. Brackets enclose what is optional, and braces what may be repeated:
//
//	query    [WITH name AS (query) {, ...}] part {UNION part} [ORDER BY ...] [LIMIT ...] [FOR UPDATE]
//	part     select, or (query)
//	select   SELECT [DISTINCT] expression [alias] {, ...} [FROM sources] [WHERE ...] [GROUP BY ...] [HAVING ...]
//	sources  source {[LEFT] JOIN source [ON ... or USING (...)]}, where a comma is a kind of JOIN
//	source   a table, a function, (query) or (sources), with an optional alias

// clauseKeywords returns the words that may follow a result or a table, and so cannot be its alias.
func clauseKeywords() []string {
	return []string{
		"from", "where", "group", "having", "window", "order", "limit", "offset", "fetch", "for", "lock", "into", "procedure",
		"union", "intersect", "except", "on", "using", "use", "force", "ignore", "tablesample",
		"join", "straight_join", "inner", "cross", "left", "right", "full", "natural", "isnull", "notnull",
	}
}

func (p *parser) newQuery() *Query {
	query := &Query{}
	p.tree.Queries = append(p.tree.Queries, query)
	return query
}

func (p *parser) query() *Query {
	var with []CommonTable
	isRecursive := p.accept("with", "recursive")
	if isRecursive || p.accept("with") {
		with = commaList(p, p.commonTable)
	}
	query := p.finishQuery(p.queryPart())
	query.With = with
	query.IsRecursive = isRecursive
	return query
}

func (p *parser) commonTable() CommonTable {
	table := CommonTable{Name: p.name().Text}
	table.Columns = p.optionalNames()
	p.expect("as")
	p.accept("not")
	p.accept("materialized")
	table.Query = p.queryInParentheses()
	return table
}

func (p *parser) queryInParentheses() *Query {
	p.expect("(")
	query := p.query()
	p.expect(")")
	return query
}

func (p *parser) queryPart() *Query {
	part := p.newQuery()
	if p.peek().Is("(") {
		part.Parts = []*Query{p.queryInParentheses()}
	} else {
		part.Select = p.selectClauses()
	}
	return part
}

// finishQuery reads what follows the first part of a query.
func (p *parser) finishQuery(first *Query) *Query {
	query := first
	if p.isAtSetOperator() {
		query = p.newQuery()
		query.Parts = []*Query{first}
	}
	for p.isAtSetOperator() {
		operator := p.take().Text
		if p.accept("all") {
			operator += " all"
		}
		p.accept("distinct")
		query.Operators = append(query.Operators, operator)
		query.Parts = append(query.Parts, p.queryPart())
	}
	if p.accept("order", "by") {
		query.OrderBy = commaList(p, p.sortKey)
	}
	query.Limits = p.limits()
	query.LocksRows = p.accept("for", "update") || p.accept("for", "share") || p.accept("lock", "in", "share", "mode")
	return query
}

func (p *parser) isAtSetOperator() bool {
	return p.peek().Is("union", "intersect", "except")
}

func (p *parser) sortKey() *Expr {
	key := p.expression()
	p.acceptOneOf("asc", "desc")
	if p.accept("nulls") {
		p.acceptOneOf("first", "last")
	}
	return key
}

func (p *parser) limits() []*Expr {
	var limits []*Expr
	for p.acceptOneOf("limit", "offset") || p.accept("fetch", "first") || p.accept("fetch", "next") {
		if p.peek().Is("row", "rows") {
			limits = append(limits, &Expr{Kind: Number, Name: "1"}) // FETCH FIRST ROW ONLY has no number.
		} else {
			limits = append(limits, p.expressions()...)
		}
		p.acceptOneOf("row", "rows")
		p.accept("only")
	}
	return limits
}

func (p *parser) selectClauses() *Select {
	first := p.peek()
	clauses := &Select{}
	p.tree.Selects = append(p.tree.Selects, clauses)
	p.expect("select")
	p.selectOptions(clauses)
	clauses.Results = commaList(p, p.result)
	afterResults := p.peek()
	if p.accept("from") {
		clauses.From = p.sources()
	}
	if p.accept("where") {
		clauses.Where = p.expression()
	}
	clauses.Rows = p.spanFrom(afterResults)
	if p.accept("group", "by") {
		clauses.GroupBy = commaList(p, p.sortKey)
	}
	if p.accept("having") {
		clauses.Having = p.expression()
	}
	clauses.Span = p.spanFrom(first)
	return clauses
}

// selectOptions reads the words between SELECT and the first result.
func (p *parser) selectOptions(clauses *Select) {
	for {
		switch {
		case p.accept("distinct", "on", "("):
			clauses.DistinctOn = p.expressions()
			p.expect(")")
		case p.acceptOneOf("distinct", "distinctrow"):
			clauses.IsDistinct = true
		case p.acceptOneOf("all", "high_priority", "straight_join", "sql_cache", "sql_no_cache", "sql_small_result"):
		default:
			return
		}
	}
}

func (p *parser) result() Result {
	result := Result{Expr: p.expression()}
	result.Alias = p.optionalAlias()
	return result
}

func (p *parser) optionalAlias() string {
	if p.accept("as") {
		return p.nameOrString()
	}
	if p.peek().Kind == WordToken && !p.peek().Is(clauseKeywords()...) {
		return p.take().Text
	}
	return ""
}

func (p *parser) sources() []*Source {
	sources := []*Source{p.source()}
	for {
		isNatural := p.accept("natural")
		kind, isJoined := p.joinKeywords()
		if !isJoined {
			return sources
		}
		source := p.source()
		source.Join = kind
		source.IsNatural = isNatural
		if p.accept("on") {
			source.On = p.expression()
		} else if p.peekAt(1).Is("(") && p.accept("using") {
			source.Using = p.optionalNames()
		}
		sources = append(sources, source)
	}
}

// joinKeywords reads the words between two sources. isJoined is false if no further source follows.
func (p *parser) joinKeywords() (kind JoinKind, isJoined bool) {
	switch {
	case p.acceptOneOf(",", "join", "straight_join"):
		return InnerJoin, true
	case p.acceptOneOf("inner", "cross"):
		kind = InnerJoin
	case p.accept("left"):
		kind = LeftJoin
	case p.acceptOneOf("right", "full"):
		kind = RightOrFullJoin
	default:
		return InnerJoin, false
	}
	p.accept("outer")
	p.expect("join")
	return kind, true
}

func (p *parser) source() *Source {
	source := &Source{IsLateral: p.accept("lateral")}
	p.tree.Sources = append(p.tree.Sources, source)
	switch {
	case p.isAtQueryInParentheses():
		source.Query = p.queryInParentheses()
	case p.accept("("):
		source.Group = p.sources()
		p.expect(")")
		return source
	default:
		p.tableOrFunction(source)
	}
	if alias := p.optionalAlias(); alias != "" {
		source.Alias = alias
		source.Columns = p.optionalNames()
	}
	for p.acceptOneOf("use", "force", "ignore") { // This is a hint such as USE INDEX (name).
		p.acceptOneOf("index", "key")
		p.optionalNames()
	}
	return source
}

func (p *parser) isAtQueryInParentheses() bool {
	depth := 0
	for p.peekAt(depth).Is("(") {
		depth++
	}
	return depth > 0 && p.peekAt(depth).Is("select", "with")
}

func (p *parser) tableOrFunction(source *Source) {
	first := p.peek()
	name := p.qualifiedName()
	source.Alias = name[len(name)-1].Text
	if p.accept("(") {
		source.Call = p.call(first, functionName(name))
	} else {
		source.Table = name
	}
}
