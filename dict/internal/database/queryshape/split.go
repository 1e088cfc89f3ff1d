package queryshape

// This file lists the ways in which an SQL query may cut the lookup key, or a text that it compares with the key. A fallback copy splits
// keys and cells into words at the same characters, so a piece consists of whole words:
//
//	SUBSTRING_INDEX('%s', '@', -1)     the domain of the key
//	SUBSTRING_INDEX('%u', '+', 1)      its user without an extension
//	string_to_array(members, ',')      the items of a stored list
//
// For TRIM(TRAILING '.' FROM name), the copy adds the trimmed words instead. Any other cut is a doubt, such as SUBSTRING_INDEX('%u', '+', -1), which
// returns the extension itself.

import (
	"regexp"
	"strings"

	"postraft/dict/internal/database/queryshape/sqltree"
)

var (
	storedSeparator = regexp.MustCompile(`^(@|[,;:| ]+)$`)

	// extensionDelimiter matches the usual values of recipient_delimiter.
	extensionDelimiter = regexp.MustCompile(`^[-+=_~#]$`)
)

// pieceOf describes a piece of a text that has been cut at a separator.
func pieceOf(whole value, separator string) value {
	return whole.asText().with(func(f *form) {
		f.splitAt += separator
		f.isIndirect = f.isIndirect || len(f.text) > 1 // A piece of a concatenation may lack any of its parts.
	})
}

// splitStored describes an item of a list that does not come from the key.
func (a *analysis) splitStored(list, separator value) value {
	if list.hasKey() || !storedSeparator.MatchString(constantText(separator)) {
		return a.unlisted(rewriteDoubt, list, separator)
	}
	return pieceOf(list, constantText(separator))
}

// items describes the argument of ANY, which is a subquery, ARRAY[...], or a text such as {ann,bob}.
func (a *analysis) items(e *sqltree.Expr, list value) value {
	if e.Kind == sqltree.Subquery || e.Kind == sqltree.Row {
		return list
	}
	return a.splitStored(list, constant(","))
}

// trim describes a text without some characters at its ends.
func (a *analysis) trim(text, characters value) value {
	removed := constantText(characters)
	switch {
	case removed == " ":
		return text.asText()
	case punctuation.MatchString(removed) && len(text) == 1 && text[0].isColumnAlone():
		return text.asText().indirect().with(func(f *form) { f.trimmed += removed })
	default:
		return a.unlisted(rewriteDoubt, text, characters)
	}
}

// field describes the result of SUBSTRING_INDEX or split_part.
func (a *analysis) field(text, cutAt, number value) value {
	a.forbidKey(number, rewriteDoubt)
	separator := constantText(cutAt)
	if !text.hasKey() || separator == "" {
		return a.splitStored(text, cutAt)
	}
	isFirst := constantText(number) == "1"
	for _, f := range text {
		switch {
		case f.isKeyAlone() && separator == "@":
		case isFirst && f.mayHaveExtension(separator):
			a.addDelimiter(separator)
		default:
			return a.unlisted(rewriteDoubt, text)
		}
	}
	return pieceOf(text, separator).with(func(f *form) { f.isLocalPart = f.isLocalPart || isFirst && separator == "@" })
}

// mayHaveExtension reports whether the form is the key or its local part, in which a character can only be the delimiter of an extension.
// In a whole key, "-" and "_" may also belong to the domain.
func (f form) mayHaveExtension(delimiter string) bool {
	if !extensionDelimiter.MatchString(delimiter) || f.doubt != "" {
		return false
	}
	if f.text == wholeKeyMark {
		return f.isLocalPart || !strings.Contains("-_", delimiter)
	}
	return f.text == localPartMark
}

// replace lists REPLACE only where it turns one delimiter into another before the extension is removed, as in
// SUBSTRING_INDEX(REPLACE('%u', '-', '+'), '+', 1).
func (a *analysis) replace(e *sqltree.Expr, arguments []value) value {
	text, delimiter := arguments[0], constantText(arguments[1])
	if len(text) != 1 || !text[0].mayHaveExtension(delimiter) || !a.isCutAt(e, constantText(arguments[2])) {
		return a.unlisted(rewriteDoubt, arguments...)
	}
	a.addDelimiter(delimiter)
	return text.indirect()
}

// isCutAt reports whether the query keeps only what precedes a delimiter in the result of a call, possibly after further replacements.
func (a *analysis) isCutAt(call *sqltree.Expr, delimiter string) bool {
	outer := a.tree.Parent(call)
	if outer == nil || len(outer.Args) != 3 || outer.Args[0] != call {
		return false
	}
	if outer.Is(sqltree.Call, "replace") {
		return a.isCutAt(outer, delimiter)
	}
	isCut := outer.Is(sqltree.Call, "substring_index", "split_part")
	return isCut && outer.Args[1].Is(sqltree.Text, delimiter) && outer.Args[2].Is(sqltree.Number, "1")
}
