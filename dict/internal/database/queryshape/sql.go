package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// This file decides whether the words in the database describe an SQL table. They do only if the query compares the key, or its local part
// and domain, with stored names for equality:
//
//	SELECT goto FROM alias WHERE address = '%s'                    every key is in the column "address"
//	SELECT goto FROM alias WHERE CONCAT(name, '-request') = '%u'   the keys are in no column
//
// For the second query, the Shape records a doubt: a reason why the copy can answer only the keys that it has asked. The analysis splits
// the tokens into conditions (condition.go), and doubts every function and operator that it does not know to be harmless.

// OfSQL returns the shape of a query.
func OfSQL(query string, dialect Dialect) Shape {
	marked := markKey(query)
	tokens := tokenize(marked, dialect)
	noteVerbs(tokens, query, marked)
	shape := Shape{
		Columns:        map[string]Role{},
		dialect:        dialect,
		marked:         marked,
		tree:           parseTree(tokens),
		usesAllColumns: slices.ContainsFunc(tokens, func(t token) bool { return t.is("natural") }),
	}
	shape.Tables = tablesIn(shape.tree)
	shape.notePlaceholders(query)
	for _, t := range tokens {
		switch {
		case !t.hasKey():
		case t.kind != literal:
			shape.HasBareKey = true
			shape.doubt("its query has the key outside a string")
		case !strings.Contains(shape.Quotes, string(t.quote)):
			shape.Quotes += string(t.quote)
		}
	}

	shape.QuoteOfEach = quoteOfEach(tokens, query)

	// HAVING can compare the key with a column of the result.
	comparesResult := slices.ContainsFunc(tokens, func(t token) bool { return t.is("having") })
	for _, c := range splitConditions(tokens) {
		if c.clause == resultList && selectsAllColumns(c) {
			shape.usesAllColumns = true
		}
		if comparesResult && c.clause == resultList {
			c.clause = nestedList
		}
		shape.addWords(c)
		switch {
		case c.hasKey && matchesPattern(c):
			shape.analyzePattern(c, queryWithoutKey(marked, tokens, c))
		case c.hasKey || c.clause == nestedList || c.isCaseOperand:
			shape.analyzeEquality(c)
		}
	}

	// A copy ignores an extension unless one cell has it together with its user.
	if strings.ContainsAny(shape.joinsAt, shape.Delimiters) {
		shape.doubt(joinDoubt)
	}
	return shape
}

// quoteOfEach returns Shape.QuoteOfEach. Whether a backslash escapes a quote depends on the settings of the server.
func quoteOfEach(tokens []token, query string) string {
	var quotes string
	for _, t := range tokens {
		if t.kind == literal {
			quotes += strings.Repeat(string(t.quote), strings.Count(t.text, keyMark))
		}
	}
	if len(quotes) != len(verbsIn(query)) || strings.Contains(query, `\`) {
		return ""
	}
	return quotes
}

// selectsAllColumns reports whether a result has * or table.*, other than in COUNT(*).
func selectsAllColumns(c condition) bool {
	for i, t := range c.tokens {
		if t.is("*") && (i == 0 || c.tokens[i-1].is(",", ".", "distinct")) {
			return true
		}
	}
	return false
}

// matchesPattern reports whether a condition has a pattern operator of MySQL or PostgreSQL.
func matchesPattern(c condition) bool {
	return c.has("like", "ilike", "rlike", "regexp", "similar", "~", "~*", "!~")
}

// addWords records the possible tables and columns of a condition. The server's catalog tells which of them exist.
func (s *Shape) addWords(c condition) {
	if c.clause == tableList {
		s.addTableList(c)
		return
	}
	role := roleOfColumns(c)
	for _, name := range c.texts(word) {
		s.addColumn(name, role)
		if c.clause == resultList && IsSecret(name) {
			s.HasSecretValues = true
		}
	}
	for i, t := range c.tokens {
		if t.kind == word && role&Name != 0 && !IsSecret(t.text) {
			s.Columns[t.text] |= addressPartAt(c.tokens, i)
		}
	}
}

// addressPartAt guesses whether the column at an index of a condition holds local parts or domains. It returns 0 if nothing suggests either.
func addressPartAt(tokens []token, index int) Role {
	var verbs, before, after string
	for i, t := range tokens {
		verbs += t.verbs
		switch {
		case t.kind != literal:
		case i == index+2:
			after = t.text
		case i == index-2, i == index-4 && tokens[index-1].is("."):
			before = t.text
		}
	}
	isFirstAfterSeparator := index >= 4 && slices.ContainsFunc(tokens[max(index-6, 0):index-3], func(t token) bool { return t.is("concat_ws") })
	switch {
	case before == "@" && isFirstAfterSeparator, strings.HasPrefix(after, "@"), verbs == "u" && before == "":
		return LocalPart
	case strings.HasSuffix(before, "@"), verbs == "d":
		return Domain
	default:
		return 0
	}
}

// addTableList records the tables and schemas after FROM or JOIN. A function in that place may read tables that the query does not name.
func (s *Shape) addTableList(c condition) {
	s.Tables = append(s.Tables, c.texts(word)...)
	for i, t := range c.tokens {
		if t.kind == word && hasTextAt(c.tokens, i+1, ".") {
			s.Schemas = append(s.Schemas, t.spelling)
		}
		// The exceptions are from FORCE INDEX (name) and EXTRACT(EPOCH FROM NOW()).
		if t.kind == function && !t.is("index", "key", "now") {
			s.doubt(functionDoubt(t.text))
		}
	}
}

// roleOfColumns returns what the columns of a condition contribute to a lookup.
func roleOfColumns(c condition) Role {
	// In the result, the key is usually just copied, as in SELECT CONCAT('%u', '@', target). It is compared only in a test.
	isComparison := c.clause != resultList || yieldsTruth(c) || c.has("if") || matchesPattern(c)
	hasConstants := len(c.texts(literal))+len(c.texts(number)) > 0
	switch {
	case c.hasKey && isComparison: // address = '%s'
		return Name | Key
	case c.clause == nestedList, c.isCaseOperand: // the result of a subquery or a CASE
		return Name | Link
	case c.clause == restriction && !hasConstants && c.has("=", "in", "("): // alias.domain_id = domain.id
		return Link
	default: // active = 1
		return Watched
	}
}

func functionDoubt(name string) string {
	return "its query calls " + name + "(), which may hide names"
}

// harmlessFunctions keep the names in their arguments recognizable.
func harmlessFunctions() []string {
	return []string{"concat", "concat_ws", "lower", "upper", "lcase", "ucase", "trim", "cast", "convert", "char", "varchar", "if", "ifnull",
		"nullif", "coalesce", "find_in_set", "min", "max", "count", "group_concat", "string_agg", "string_to_array", "unnest", "substring_index",
		"split_part", "replace"}
}

// formattingFunctions are built in, and read no table. Paths of mailboxes are made with them.
func formattingFunctions() []string {
	return []string{"left", "right", "substr", "substring", "mid", "md5", "sha1"}
}

func harmlessSymbols() []string {
	return []string{"=", "<>", "!=", "<=>", "||", "::", "(", ")", ",", ".", "*", "-"}
}

// analyzeEquality records the operands of a condition. It records a doubt unless the condition compares them, or their local parts and
// domains, for equality.
func (s *Shape) analyzeEquality(c condition) {
	// An expression such as SELECT CONCAT('%d', '/', '%u') uses the key only to compute the value. It selects no rows, so it may also
	// format the key.
	isResultOnly := c.clause == resultList && !yieldsTruth(c) && !c.has("if", "nullif", "find_in_set") && !c.isCaseOperand
	functions := c.texts(function)
	if isResultOnly {
		functions = slices.DeleteFunc(c.functionsAroundKey(), func(name string) bool { return slices.Contains(formattingFunctions(), name) })
	}
	for _, name := range functions {
		if !slices.Contains(harmlessFunctions(), name) {
			s.doubt(functionDoubt(name))
		}
	}
	isHarmful := func(text string) bool { return !slices.Contains(harmlessSymbols(), text) }
	if c.hasKey && (c.has("between", "match", "sounds") || slices.ContainsFunc(c.texts(symbol), isHarmful)) {
		s.doubt("its query compares keys by more than equality")
	}
	if c.hasKey && (c.clause == tableList || c.clause == noClause && c.has("as", "set", "execute")) {
		s.doubt("its query passes the key on under another name")
	}
	if isResultOnly {
		return
	}

	s.analyzeSplitting(c)
	s.analyzeConcatenation(c)
	s.noteJoiningCharacters(c)
	for _, text := range c.texts(literal) {
		s.noteOperand(text)
	}
}

var (
	// separator matches a literal that leaves the names around it recognizable, such as '@' or '@example.com'.
	separator = regexp.MustCompile(`^$` + // the empty string
		`|\x00` + // any literal with the key, which is keyMark here
		`|^[@,\s]$` + // the separator within an address, or between addresses
		`|^@.*[^.-]$`) // a complete domain

	// prefix matches a literal that does so at the start of a concatenation, such as 'smtp:' or 'postmaster@'.
	prefix = regexp.MustCompile(`[:=@]$`)

	// extensionDelimiter matches the usual values of recipient_delimiter.
	extensionDelimiter = regexp.MustCompile(`^[-+=_~#]$`)
)

// analyzeConcatenation records a doubt if a condition builds names that are not in the database, as with CONCAT(list, '-request').
func (s *Shape) analyzeConcatenation(c condition) {
	if !c.has("concat", "concat_ws", "||") {
		return
	}
	// Without a separator, as in CONCAT(first, last), the result is a new name.
	if !slices.ContainsFunc(c.tokens, hasConstantText) || joinsValues(parseTree(c.tokens)) {
		s.doubt(joinDoubt)
	}
	for i, t := range c.tokens {
		if t.kind != literal || separator.MatchString(t.text) {
			continue
		}
		isPrefix := prefix.MatchString(t.text) && (i == 0 || !c.tokens[i-1].is(",", "||"))
		isDelimiter := extensionDelimiter.MatchString(t.text) && c.has("substring_index", "split_part")
		if !isPrefix && !isDelimiter {
			s.doubt(joinDoubt)
		}
	}
}

// noteJoiningCharacters records the ends of the constants that a condition may join with a cell, as in CONCAT_WS('+', login, tag).
func (s *Shape) noteJoiningCharacters(c condition) {
	if !c.has("concat", "concat_ws", "||", "group_concat", "string_agg", "replace") {
		return
	}
	for i, t := range c.tokens {
		if t.kind == literal && t.text != "" && !t.hasKey() && !helpsRemoveExtension(c.tokens, i) {
			s.joinsAt += t.text[:1] + t.text[len(t.text)-1:]
		}
	}
}

// helpsRemoveExtension reports whether the token at an index is one of the delimiters in SUBSTRING_INDEX(REPLACE('%u', '-', '+'), '+', 1).
func helpsRemoveExtension(tokens []token, index int) bool {
	isDelimiterAt := func(i int) bool {
		return i >= 0 && i < len(tokens) && tokens[i].kind == literal && extensionDelimiter.MatchString(tokens[i].text)
	}
	if isMiddleArgument(tokens, index) {
		field := index + 2
		return isDelimiterAt(field) || field < len(tokens) && tokens[field].text == "1"
	}
	return isDelimiterAt(index-2) && isMiddleArgument(tokens, index-2)
}

// hasConstantText reports whether a token is a literal with more than the key.
func hasConstantText(t token) bool {
	return t.kind == literal && t.text != keyMark
}

// analyzeSplitting accepts the functions that take an address or a list apart, and records the delimiters of address extensions:
//
//	SUBSTRING_INDEX('%s', '@', -1)   the domain: accepted
//	SUBSTRING_INDEX('%u', '+', 1)    the user without an extension: accepted, and "+" is a delimiter
//	SUBSTRING_INDEX('%u', '+', -1)   the extension itself: a doubt
//	REPLACE('%u', '.', '')           another name: a doubt
func (s *Shape) analyzeSplitting(c condition) {
	if !c.has("substring_index", "split_part", "replace") {
		return
	}
	removesExtension := false
	for i, t := range c.tokens {
		if !isMiddleArgument(c.tokens, i) {
			continue
		}
		splitsAddress := t.text == "@"
		splitsStoredList := t.text == "," && !c.hasKey
		if splitsAddress || splitsStoredList {
			continue
		}

		// The argument after the next comma selects a field, or is the new text of REPLACE. Only field 1 is the user.
		field := i + 2
		isReplacement := field < len(c.tokens) && c.tokens[field].kind == literal && !c.tokens[field].hasKey()
		selectsUser := field < len(c.tokens) && c.tokens[field].text == "1"
		splitsDomain := i >= 2 && c.tokens[i-2].verbs == "d"
		if !c.hasKey || splitsDomain || !extensionDelimiter.MatchString(t.text) || !(selectsUser || isReplacement) {
			s.doubt(rewriteDoubt)
			continue
		}
		s.addDelimiter(t.text)
		if selectsUser {
			removesExtension = true
		}
	}
	// Before an extension is removed, REPLACE may turn one delimiter into another.
	if c.has("replace") && !removesExtension {
		s.doubt(rewriteDoubt)
	}
}

// isMiddleArgument reports whether the token at an index is a constant string between two commas.
func isMiddleArgument(tokens []token, index int) bool {
	t := tokens[index]
	return t.kind == literal && !t.hasKey() && index > 0 && tokens[index-1].is(",") && hasTextAt(tokens, index+1, ",")
}

func hasTextAt(tokens []token, index int, text string) bool {
	return index < len(tokens) && tokens[index].is(text)
}

func (s *Shape) addDelimiter(delimiter string) {
	if !strings.Contains(s.Delimiters, delimiter) {
		s.Delimiters += delimiter
	}
	s.addSeparator(delimiter)
	s.addSeparator("@")
}
