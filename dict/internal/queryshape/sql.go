package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// OfSQL returns the shape of a query.
func OfSQL(query string, dialect Dialect) Shape {
	marked := markKey(query)
	tokens := tokenize(marked, dialect)
	shape := Shape{Columns: map[string]Role{}, CanQuote: true}
	shape.notePlaceholders(query)
	for _, t := range tokens {
		if t.hasKey() && t.quote != '\'' {
			shape.CanQuote = false
		}
		if t.hasKey() && t.kind != literal {
			shape.doubt("its query has the key outside a string")
		}
	}

	// HAVING can compare the key with a column of the result.
	comparesResult := slices.ContainsFunc(tokens, func(t token) bool { return t.is("having") })
	for _, c := range splitConditions(tokens) {
		if comparesResult && c.clause == resultList {
			c.clause = nestedList
		}
		shape.addWords(c)
		switch {
		case c.hasKey && c.has("like", "ilike", "rlike", "regexp", "similar", "~", "~*", "!~"):
			shape.checkPattern(c, withoutCondition(marked, tokens, c))
		case c.hasKey || c.clause == nestedList:
			shape.checkEquality(c)
		}
	}
	return shape
}

// addWords records the possible tables and columns of a condition. The server's catalog tells which of them exist.
func (s *Shape) addWords(c condition) {
	words := c.texts(word)
	if c.clause == tableList {
		s.Tables = append(s.Tables, words...)
		for i, t := range c.tokens {
			if t.kind == word && hasTextAt(c.tokens, i+1, ".") {
				s.Schemas = append(s.Schemas, t.spelling)
			}
			// The exceptions are from FORCE INDEX (name) and EXTRACT(EPOCH FROM NOW()).
			if t.kind == function && !t.is("index", "key", "now") {
				s.doubt(functionDoubt(t.text))
			}
		}
		return
	}

	hasConstants := len(c.texts(literal))+len(c.texts(number)) > 0
	role := Watched
	switch {
	case c.hasKey && (c.clause != resultList || yieldsTruth(c) || c.has("if", "like", "ilike", "rlike", "regexp", "~")):
		role = Name | Key
	case c.clause == nestedList:
		role = Name | Link
	case c.clause == restriction && !hasConstants && c.has("=", "in", "("):
		role = Link
	}
	for _, name := range words {
		s.addColumn(name, role)
		if c.clause == resultList && IsSecret(name) {
			s.HasSecretValues = true
		}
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

// checkEquality has a doubt unless a condition compares its operands, or their local parts and domains, for equality.
func (s *Shape) checkEquality(c condition) {
	// Such a condition only copies the key into the result, or computes the result from it. The answers for invented words show how.
	isResultOnly := c.clause == resultList && !yieldsTruth(c) && !c.has("if", "nullif", "find_in_set")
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

	s.checkSplitting(c)
	s.checkConcatenation(c)
	for _, text := range c.texts(literal) {
		s.noteOperand(text)
	}
}

var (
	// separator matches a literal that leaves the names around it recognizable, such as '@' or '@example.com'.
	separator = regexp.MustCompile(`^$|\x00|^[@,\s]$|^@.*[^.-]$`)

	// prefix matches a literal that does so at the start of a concatenation, such as 'smtp:' or 'postmaster@'.
	prefix = regexp.MustCompile(`[:=@]$`)

	extensionDelimiter = regexp.MustCompile(`^[-+=_~#]$`)
)

// checkConcatenation has a doubt if a condition builds names that are not in the database, as with CONCAT(list, '-request').
func (s *Shape) checkConcatenation(c condition) {
	if !c.has("concat", "concat_ws", "||") {
		return
	}
	if !slices.ContainsFunc(c.tokens, isGlue) {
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

// isGlue reports whether a token is a literal with more than the key.
func isGlue(t token) bool {
	return t.kind == literal && t.text != keyMark
}

// checkSplitting accepts the functions that take an address or a list apart, and records the delimiters of extensions.
func (s *Shape) checkSplitting(c condition) {
	if !c.has("substring_index", "split_part", "replace") {
		return
	}
	removesExtension := false
	for i, t := range c.tokens {
		isSeparator := t.kind == literal && !t.hasKey() && i > 0 && c.tokens[i-1].is(",") && hasTextAt(c.tokens, i+1, ",")
		switch {
		case !isSeparator, t.text == "@", t.text == "," && !c.hasKey:
		case extensionDelimiter.MatchString(t.text) && c.hasKey && !hasTextAt(c.tokens, i+2, "-") && !hasTextAt(c.tokens, i+2, "2"):
			s.addDelimiter(t.text)
			removesExtension = removesExtension || hasTextAt(c.tokens, i+2, "1")
		default:
			s.doubt(rewriteDoubt)
		}
	}
	// Before an extension is removed, REPLACE may turn one delimiter into another.
	if c.has("replace") && !removesExtension {
		s.doubt(rewriteDoubt)
	}
}

func hasTextAt(tokens []token, index int, text string) bool {
	return index < len(tokens) && tokens[index].is(text)
}

func (s *Shape) addDelimiter(delimiter string) {
	if !strings.Contains(s.Delimiters, delimiter) {
		s.Delimiters += delimiter
	}
	s.UsesLocalPart = true
}
