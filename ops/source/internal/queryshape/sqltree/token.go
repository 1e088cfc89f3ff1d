package sqltree

// This file splits SQL text into tokens, and drops its comments.

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Syntax has the rules in which servers differ. The zero value is standard SQL, as PostgreSQL reads it.
type Syntax struct {
	HasHashComments        bool // "#" begins a comment, and "--" does so only before a space
	HasAmpersandsAsAnd     bool // && means AND instead of testing whether arrays overlap
	HasDoubleQuotedStrings bool // "a" is a string instead of a name
	HasPipesAsOr           bool // || means OR instead of joining strings
}

// A TokenKind is the kind of a token.
type TokenKind int

// The kinds of tokens.
const (
	InvalidToken TokenKind = iota // something that the parser never accepts, such as a variable or an unclosed quote
	WordToken                     // a keyword or a name
	StringToken
	NumberToken
	SymbolToken
)

// A Token is the smallest unit of SQL text.
type Token struct {
	Span
	Kind     TokenKind
	Text     string // without quotes; in lower case for a word
	Spelling string // the same in its own case
	Quote    string // the character that encloses it, if any
}

// Is reports whether the token is one of some keywords or symbols.
func (t Token) Is(texts ...string) bool {
	return t.Quote == "" && t.Kind != InvalidToken && slices.Contains(texts, t.Text)
}

var (
	quotedToken = regexp.MustCompile(`(?s)^(?:'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*"|` + "`(?:[^`]|``)*`)")
	numberToken = regexp.MustCompile(`^\d+(?:\.\d+)?\b`)
	symbolToken = regexp.MustCompile(`^(?:::|->>?|#>>?|@>|<@|[<>=!~|&^]*~\*|[<>=!~|&^]+|[-+*/%(),.;\[\]])`)

	// MySQL runs the text in /*! */ and /*M! */, and PostgreSQL nests comments. Neither kind counts as a comment here.
	blockComment    = regexp.MustCompile(`(?s)^/\*.*?\*/`)
	unclearComment  = regexp.MustCompile(`(?s)^/\*(M?!|.*/\*)`)
	standardComment = regexp.MustCompile(`^--.*`)
	mysqlComment    = regexp.MustCompile(`^(#|--\s|--$).*`)
)

// Tokenize splits any text into tokens.
func Tokenize(text string, syntax Syntax) []Token {
	var tokens []Token
	for start := 0; start < len(text); {
		if length := syntax.ignoredLength(text[start:]); length > 0 {
			start += length
			continue
		}
		token, length := syntax.firstToken(text[start:])
		token.Span = Span{Start: start, End: start + length}
		tokens = append(tokens, token)
		start += length
	}
	return tokens
}

// ignoredLength returns the length of the white space or the comment with which a text begins.
func (s Syntax) ignoredLength(text string) int {
	if trimmed := strings.TrimLeft(text, " \t\r\n"); trimmed != text {
		return len(text) - len(trimmed)
	}
	if !strings.ContainsAny(text[:1], "/-#") {
		return 0
	}
	if comment := blockComment.FindString(text); comment != "" && !unclearComment.MatchString(comment) {
		return len(comment)
	}
	if s.HasHashComments {
		return len(mysqlComment.FindString(text))
	}
	return len(standardComment.FindString(text))
}

// firstToken returns the token with which a text begins, and its length. A character that begins no other token is an invalid one.
func (s Syntax) firstToken(text string) (Token, int) {
	first, size := utf8.DecodeRuneInString(text)
	switch {
	case strings.ContainsRune("'\"`", first):
		if quoted := quotedToken.FindString(text); quoted != "" {
			return s.unquote(quoted), len(quoted)
		}
	case isDigit(first) && numberToken.MatchString(text):
		return plainToken(NumberToken, numberToken.FindString(text))
	case isWordCharacter(first) && first != '$':
		rest := strings.TrimLeftFunc(text, isWordCharacter)
		return plainToken(WordToken, strings.TrimSuffix(text, rest))
	case !strings.HasPrefix(text, "/*"):
		if symbol := symbolToken.FindString(text); symbol != "" {
			return plainToken(SymbolToken, symbol)
		}
	}
	return plainToken(InvalidToken, text[:size])
}

// plainToken returns the token for a text without quotes, and its length.
func plainToken(kind TokenKind, text string) (Token, int) {
	return Token{Kind: kind, Text: strings.ToLower(text), Spelling: text}, len(text)
}

func isDigit(r rune) bool {
	return '0' <= r && r <= '9'
}

func isWordCharacter(r rune) bool {
	return unicode.IsLetter(r) || isDigit(r) || r == '_' || r == '$'
}

// unquote returns the token for a string or a name in quotes. It leaves backslashes as they are.
func (s Syntax) unquote(quoted string) Token {
	quote := quoted[:1]
	content := strings.ReplaceAll(quoted[1:len(quoted)-1], quote+quote, quote)
	if quote == "'" || quote == `"` && s.HasDoubleQuotedStrings {
		return Token{Kind: StringToken, Text: content, Spelling: content, Quote: quote}
	}
	return Token{Kind: WordToken, Text: strings.ToLower(content), Spelling: content, Quote: quote}
}

// hasUnclearEnd reports whether a quote in the token follows a backslash. Whether that ends a string depends on the server's settings.
func (t Token) hasUnclearEnd() bool {
	return t.Quote != "" && strings.Contains(t.Text, `\`+t.Quote)
}
