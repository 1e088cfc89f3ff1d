package queryshape

// The analysis of an SQL query computes with descriptions of texts instead of the texts themselves. It describes each expression by the
// forms that its result can take. For example:
//
//	expression                    forms
//	LOWER(address)                <address>
//	CONCAT('%u', '@', base)       <%u>@<base>
//	COALESCE(alias, 'nobody')     <alias>, or nobody
//	REVERSE(address)              an unknown text, with the doubt "its query calls reverse()"
//
// The doubt of a form counts only once the form is compared with the key. A query may do anything with texts that the key never meets.

import (
	"cmp"
	"slices"
	"strings"
)

// A value has the forms that the result of an expression can take.
type value []form

// maxForms limits a value, whose forms multiply with each concatenation.
const maxForms = 64

// A form is one way in which an expression composes its result.
type form struct {
	text    string      // with a one-byte mark for each part of the key, and columnMark for each column
	columns []reference // one for each columnMark
	splitAt string      // the separators at which it was cut: "@" for SUBSTRING_INDEX(address, '@', 1); empty if it is whole
	trimmed string      // the characters removed from the ends of its columns: "." for TRIM(TRAILING '.' FROM name)

	// These describe the form as a whole, so a concatenation has neither.
	isNumber    bool // a server compares it as a number, as it does an INT column
	isLocalPart bool // it is SUBSTRING_INDEX('%s', '@', 1)

	// A concatenation has each of these if any of its parts does.
	hasOtherBytes bool // its bytes need not be UTF-8, as in a latin1 column
	isGarbled     bool // its characters outside ASCII may have changed, as in CONVERT(address USING ascii)

	// isIndirect says that a comparison with the form does not show which rows matter for a key (paths.go). With address = '%s', only the
	// rows with that address do. With MIN(address) = '%s', any row can change the answer. It too passes on to a concatenation.
	isIndirect bool

	// doubt says why a copy cannot tell which keys equal the form. It is empty if it can.
	doubt string
}

// A reference is a column of a table at one place in the query.
type reference struct {
	table *tableUse
	name  string // in lower case
}

func (r reference) column() Column {
	return Column{Table: r.table.Quoted, Name: r.table.Columns[r.name].Quoted}
}

func constant(text string) value {
	return value{{text: text}}
}

// unknownText describes a result that does not depend on the text of the key, and about which nothing else is known.
func unknownText(doubt string) value {
	return value{{doubt: doubt, isIndirect: true}}
}

// derivedText describes a result that is computed from some values in a way that no form can show, such as MD5('%u').
func derivedText(doubt string, from ...value) value {
	derived := unknownText(doubt)
	if slices.ContainsFunc(from, value.hasKey) {
		derived[0].text = wholeKeyMark // The mark makes any comparison with the result record the doubt.
	}
	return derived
}

func storedValue(column reference) value {
	described := column.table.Columns[column.name]
	stored := form{
		text:          columnMark,
		columns:       []reference{column},
		isNumber:      described.isInteger(),
		hasOtherBytes: !described.hasUTF8Bytes(),
	}
	switch {
	case IsSecret(column.name):
		stored.doubt = secretDoubt(column.name)
	case !described.hasKnownCollation():
		stored.doubt = collationDoubt(described.Collation)
		stored.isIndirect = true
	case !described.isText() && !described.isInteger():
		stored.doubt = typeDoubt(described.Type)
	}
	return value{stored}
}

// anyOf describes a result that is one of some values.
func anyOf(values ...value) value {
	return slices.Concat(values...)
}

// concatenate describes the texts of two values, one after the other. The result is a text, and may be more than a local part, so its forms
// have neither isNumber nor isLocalPart.
func concatenate(left, right value) value {
	if len(left)*len(right) > maxForms {
		return derivedText(joinDoubt, left, right)
	}
	var joined value
	for _, a := range left {
		for _, b := range right {
			joined = append(joined, form{
				text:          a.text + b.text,
				columns:       slices.Concat(a.columns, b.columns),
				splitAt:       a.splitAt + b.splitAt,
				trimmed:       a.trimmed + b.trimmed,
				hasOtherBytes: a.hasOtherBytes || b.hasOtherBytes,
				isGarbled:     a.isGarbled || b.isGarbled,
				isIndirect:    a.isIndirect || b.isIndirect,
				doubt:         cmp.Or(a.doubt, b.doubt),
			})
		}
	}
	return joined
}

// with returns a copy of the value in which each form has been changed.
func (v value) with(change func(*form)) value {
	changed := slices.Clone(v)
	for i := range changed {
		change(&changed[i])
	}
	return changed
}

func (v value) indirect() value {
	return v.with(func(f *form) { f.isIndirect = true })
}

func (v value) asText() value {
	return v.with(func(f *form) { f.isNumber = false })
}

func (v value) hasKey() bool {
	return slices.ContainsFunc(v, form.hasKey)
}

func (f form) hasKey() bool {
	return hasKeyMark(f.text)
}

// isKeyAlone reports whether the form is the key or a piece of it, with nothing concatenated.
func (f form) isKeyAlone() bool {
	return f.hasKey() && len(f.text) == 1
}

// isColumnAlone reports whether the form is one column or a piece of it, with nothing concatenated.
func (f form) isColumnAlone() bool {
	return f.text == columnMark
}

func (f form) isSplit() bool {
	return f.splitAt != ""
}

// isEmpty reports whether the form is the empty string or NULL.
func (f form) isEmpty() bool {
	return f.text == "" && f.doubt == ""
}

// isPredictable reports whether the form shares its words with each text that it equals, and shows the rows that it comes from. That is
// true of CONCAT(login, '@', base). It is false of CONCAT('list-', login), whose column is glued into a longer word, and of a number,
// because MySQL finds 5 for the key "5q".
func (f form) isPredictable() bool {
	return f.doubt == "" && !f.isNumber && !f.isGarbled && !f.isIndirect && !gluedMark.MatchString(f.text)
}

// wholeColumn returns the column if the form is all of it and nothing else, and a copy may read it.
func (f form) wholeColumn() (column reference, ok bool) {
	if !f.isColumnAlone() || f.isSplit() || f.isIndirect || IsSecret(f.columns[0].name) {
		return reference{}, false
	}
	return f.columns[0], true
}

// takesLocalPartFromKey reports whether only the key stands before each "@" of a marked text. That is false for 'postmaster@%d'.
func takesLocalPartFromKey(text string) bool {
	parts := strings.Split(text, "@")
	for _, before := range parts[:len(parts)-1] {
		if before != "" && !hasKeyMark(before[len(before)-1:]) {
			return false
		}
	}
	return true
}
