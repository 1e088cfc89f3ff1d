// Package pattern implements the Postfix tables whose keys are patterns: cidr, regexp and pcre. It reads the text of
// cidr_table(5), regexp_table(5) and pcre_table(5), and gives the answers of Postfix 3.7.
//
// The first rule of the text that matches gives the answer. Postfix skips some bad rules and warns about others. Compile
// refuses a text with such a rule; CompileLenient skips and warns like Postfix. Both refuse a rule that is valid in Postfix
// but not supported by package regex.
//
// Compiled rules are immutable, so any goroutine may use them. A lookup does not visit every rule. A cidr table is
// flattened into address ranges (cidrranges.go). A regexp or pcre table finds the literals of all rules in one pass over the
// key, and runs only the rules whose literals are present (index.go).
//
// The work for one key is limited by counted steps, so every node gives the same answer under any load. A lookup that
// exceeds the limit fails with a LimitError, which defers the message. Postfix itself would continue for minutes, or would
// treat the rule as one that does not match.
package pattern
