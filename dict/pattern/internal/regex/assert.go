package regex

// This file evaluates the assertions of a regular expression, such as ^ and \b. They test a position in the key, and consume no byte.

// holds reports whether an assertion is true at a position. Position 0 is before the first byte, and len(m.key) after the last.
func (m *Matcher) holds(a assert, at int32) bool {
	key := m.key
	pos := int(at)
	isFirst := pos == 0
	isLast := pos == len(key)
	followsWord := !isFirst && isWord(key[pos-1])
	precedesWord := !isLast && isWord(key[pos])

	switch a {
	case atBegin: // \A
		return isFirst
	case atEnd: // \z
		return isLast
	case atEndNL: // \Z also matches before a final newline.
		return isLast || (pos == len(key)-1 && key[pos] == '\n')
	case atLineStart: // In PCRE, no line starts after a final newline.
		return isFirst || (key[pos-1] == '\n' && !isLast)
	case atLineStartAny: // In POSIX, a line starts after every newline.
		return isFirst || key[pos-1] == '\n'
	case atLineEnd:
		return isLast || key[pos] == '\n'
	case atWord: // \b
		return followsWord != precedesWord
	case atNotWord: // \B
		return followsWord == precedesWord
	case atWordStart: // \<
		return !followsWord && precedesWord
	default: // atWordEnd, \>
		return followsWord && !precedesWord
	}
}
