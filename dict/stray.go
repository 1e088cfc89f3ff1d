package dict

// main.cf, postraft.cf and the files of SQL and LDAP tables have lines of the form "name = value". They know no quotes, and only a whole
// line can be a comment. Habits from other formats, and text that was pasted from a web page, therefore end up in the value. This file
// recognizes the usual cases, so that an error message can point to them.

import "regexp"

var (
	// trailingComment matches a # at the start of a word.
	trailingComment = regexp.MustCompile(`(^|\s)#`)

	// quotedValue matches a value in quotes, a list of such words, or a table whose name is quoted, as in hash:"/etc/aliases".
	quotedValue = regexp.MustCompile(`^((\w+:)*("[^"]*"|'[^']*')[,\s]*)+$`)
)

// StrayText describes the part of a setting's value that was probably not meant to belong to it, such as "pair of quotes", and says
// what to do about it. Both results are empty if there is none. Neither quotes the value, which may be a password.
func StrayText(value string) (stray, remedy string) {
	if lookalike := Lookalike([]byte(value)); lookalike != "" {
		return lookalike, "type the line again"
	}
	if trailingComment.MatchString(value) {
		return "text from # onward", "put a comment on a line of its own"
	}
	if quotedValue.MatchString(value) {
		return "pair of quotes", "remove it"
	}
	return "", ""
}
