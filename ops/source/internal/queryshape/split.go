package queryshape

// This file has the supported ways in which an SQL query may cut the lookup key, or a text that it compares with the key. A fallback copy
// splits keys and cells into words, such as "ann" and "example.com", and infers that a key is not found if it has a word that no cell has.
// It splits at the same characters as the query, so a piece consists of whole words:
//
//	SUBSTRING_INDEX('%s', '@', -1)     the domain of the key
//	SUBSTRING_INDEX('%u', '+', 1)      its user without an extension; "+" is recorded as a delimiter
//	string_to_array(members, ',')      the items of a stored list
//	TRIM(TRAILING '.' FROM name)       no split; the copy adds the trimmed words instead
//
// Any other cut, such as SUBSTRING_INDEX('%u', '+', -1) for the extension itself, gives a doubt.

import (
	"regexp"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

var (
	// storedSeparator matches the separators at which a cell may be cut: that of an address, and those of lists.
	storedSeparator = regexp.MustCompile(`^(@|[,;:| ]+)$`)

	// extensionDelimiter matches the usual values of recipient_delimiter.
	extensionDelimiter = regexp.MustCompile(`^[-+=_~#]$`)
)

// pieceOf describes a piece of a text that has been cut at a separator.
func pieceOf(whole value, separator string) value {
	return whole.asText().with(func(f *form) {
		f.splitAt += separator

		// A piece of CONCAT(login, '@', base) may lack either column, so a comparison with it does not show which rows matter.
		isMoreThanOneMark := len(f.text) > 1
		f.isIndirect = f.isIndirect || isMoreThanOneMark
	})
}

// splitStored describes an item of a list that does not come from the key.
func (a *analysis) splitStored(list, separator value) value {
	if list.hasKey() || !storedSeparator.MatchString(constantText(separator)) {
		return a.rejectUnsupported(rewriteDoubt, list, separator)
	}
	return pieceOf(list, constantText(separator))
}

// evaluateItems describes the argument of ANY, which is a subquery, ARRAY[...], or a text such as {ann,bob}.
func (a *analysis) evaluateItems(e *sqltree.Expr, list value) value {
	if e.Kind == sqltree.Subquery || e.Kind == sqltree.Row {
		return list
	}
	return a.splitStored(list, constant(","))
}

// evaluateTrim describes a text without some characters at its ends.
func (a *analysis) evaluateTrim(text, characters value) value {
	removed := constantText(characters)
	switch {
	case removed == " ": // TRIM(' ' FROM name) is the same as TRIM(name).
		return text.asText()
	case punctuation.MatchString(removed) && len(text) == 1 && text[0].isColumnAlone(): // TRIM(TRAILING '.' FROM name)
		return text.asText().indirect().with(func(f *form) { f.trimmed += removed })
	default:
		return a.rejectUnsupported(rewriteDoubt, text, characters)
	}
}

// evaluateField describes SUBSTRING_INDEX(text, cutAt, number) or split_part. If that removes an extension, it records the delimiter.
func (a *analysis) evaluateField(text, cutAt, number value) value {
	a.forbidKey(number, rewriteDoubt)
	separator := constantText(cutAt)
	if !text.hasKey() || separator == "" {
		return a.splitStored(text, cutAt)
	}
	isFirst := constantText(number) == "1"
	for _, f := range text {
		switch {
		case f.isKeyAlone() && separator == "@": // SUBSTRING_INDEX('%s', '@', -1)
			// Either side of "@" consists of whole words, so there is no delimiter to record.
		case isFirst && f.mayHaveExtension(separator): // SUBSTRING_INDEX('%u', '+', 1)
			a.addDelimiter(separator)
		default:
			return a.rejectUnsupported(rewriteDoubt, text)
		}
	}
	keepsLocalPart := isFirst && separator == "@"
	return pieceOf(text, separator).with(func(f *form) { f.isLocalPart = f.isLocalPart || keepsLocalPart })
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

// evaluateReplace supports REPLACE only where it turns one delimiter into another before the extension is removed, as in
// SUBSTRING_INDEX(REPLACE('%u', '-', '+'), '+', 1). It records the replaced character as a further delimiter.
func (a *analysis) evaluateReplace(e *sqltree.Expr, arguments []value) value {
	text, delimiter := arguments[0], constantText(arguments[1])
	if len(text) != 1 || !text[0].mayHaveExtension(delimiter) || !a.isCutAt(e, constantText(arguments[2])) {
		return a.rejectUnsupported(rewriteDoubt, arguments...)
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
